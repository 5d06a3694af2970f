/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/images/image_rights.h"

#include <string.h>

#include "base/err_cause.h"
#include "scheduler/api/run_rights.h"
#include "scheduler/state/images.h"
#include "wire/names.h"

bool image_change_admit(const struct call *call, const char *role) {
    if (!caller_runs(call->caller, role, NULL))
        call_reply_format(call, 403,
                          "User '%s' is not allowed to modify images in role %.50s: choose a permitted role (--role)",
                          call->principal, role);
    else if (!role_valid(role))
        call_reply_text(call, 400, "Invalid role name: " ROLE_RULE);
    else if (state_config(call->lead->state)->level < PUSHED_LEVEL)
        call_reply_cause(call, 409, ERR_CAUSE_LEVEL_TOO_LOW,
                         "Storing images in the cluster requires feature level 3: see conclave upgrade check");
    else
        return true;
    return false;
}

bool image_tag_admit(const struct call *call, const char *role, const char *name) {
    const struct state *state = call->lead->state;
    if (caller_may(call->caller, RIGHT_ADMIN)) return true;
    for (const struct service *s = NULL; (s = state_service_next(state, s ? s->number : 0));) {
        const Conclave__Services__Spec *spec = state_version(state, s->version)->parsed;
        struct pushed_reference used;
        if (s->removed || !spec->all_networks || !spec_names_image(spec, "", &used)) continue;
        if (*used.digest || strcmp(used.name, name) != 0 || strcmp(service_role(state, s), role) != 0) continue;
        if (run_rights_service(call->caller, state, s, false, &(struct err){0}) == 0) continue;
        call_reply_format(call, 403,
                          "User '%s' is not allowed to replace image %.160s, because service %.64s runs it for all "
                          "roles: choose another tag",
                          call->principal, name, s->name);
        return false;
    }
    return true;
}
