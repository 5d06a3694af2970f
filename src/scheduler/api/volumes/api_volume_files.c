/* SPDX-License-Identifier: Apache-2.0
 * /conclave/v1/volumes/archive: a volume's files as a tar, from or to its agent. The master checks the rights and hands
 * the request on. The log has no part in it, so any master serves it.
 *
 * The client names an agent and never an address, so a master asks only its own agents. */
#include <stdio.h>

#include "scheduler/api/access.h"
#include "scheduler/api/handlers.h"
#include "scheduler/api/relay.h"
#include "scheduler/api/volumes/reserved_machines.h"
#include "scheduler/api/volumes/volume_rights.h"
#include "scheduler/reader/volumes/point_rows.h"
#include "scheduler/state/quota.h"
#include "scheduler/state/volumes/volumes.h"

#define TARGET_BYTES 8192
#define NAME_BYTES   256

/* Only who may run as root in the role could leave a set-user-ID program in its volumes by a task. */
static void archive_pass(const struct call *call, const struct agent *agent, const char *role) {
    char name[NAME_BYTES];
    bool privileges = caller_may(call->caller, RIGHT_ADMIN) || caller_runs(call->caller, role, "root");
    struct buf target;
    buf_init(&target, TARGET_BYTES);
    (void)buf_printf(&target, "/volumes/archive?privileges=%s&role=", privileges ? "true" : "false");
    url_component(role, &target);
    (void)buf_append_str(&target, "&name=");
    url_component(call->args->name, &target);
    if (*call->args->point) (void)buf_printf(&target, "&point=" POINT_ID_FORMAT, point_id_parse(call->args->point));
    (void)snprintf(name, sizeof name, "%s.tar", call->args->name);
    bool good = call_query_forward(call, &target);
    if (good && buf_append_byte(&target, '\0'))
        reply_unavailable(call->x, "Out of memory");
    else if (good)
        relay_volume(call, agent, (const char *)target.data, call->operation->id == API_export_volume ? name : NULL);
    buf_done(&target);
}

/* Sends the error response if the load is not allowed. Apply cannot enforce the quota, because it learns of a loaded
 * volume only when the directory exists. */
static bool load_check(const struct call *call, const struct agent *agent, const char *role) {
    const struct state *state = call->lead->state;
    if (!call_may_change_volume(call, role, call->args->name) || !volume_target_check(call, agent, role)) return false;
    const struct role *full = access_is_limited(call->caller) ? quota_volumes_full(state, role, 1) : NULL;
    if (!full || state_volume_at(state, role, call->args->name, agent->uuid)) return true;
    call_reply_format(call, 409,
                      "Role %.64s has reached its volume limit: remove a volume, or ask an operator to raise "
                      "--max-volumes",
                      full->name);
    return false;
}

/* An older agent would ignore the parameter, and send the live volume instead. */
static bool stores_point(const struct call *call, const struct agent *agent) {
    const struct point *point = state_point(call->lead->state, point_id_parse(call->args->point));
    return point && !point->removing && agent_keeps_points(agent) && point_agent(call->lead->state, point) == agent &&
           !strcmp(point->role, call->args->role) && !strcmp(point->name, call->args->name);
}

void serve_volume_archive(struct call *call) {
    const char *role = call->args->role, *id = call->args->agent;
    bool imports = call->operation->id == API_import_volume;
    const struct agent *agent = state_agent_by_id(call->lead->state, id);
    if (!caller_may(call->caller, RIGHT_ADMIN) && !caller_runs(call->caller, role, NULL))
        call_reply_format(call, 403,
                          "%.64s cannot access the files in this volume: the 'run %s' permission is required",
                          call->principal, role);
    else if (call->stale && *call->principal && !call->request->local)
        reply_unavailable(call->x, "This master cannot reach the leader to verify your permissions: try again");
    else if (!agent)
        call_reply_format(call, 404, "Agent '%.100s' not found: set agent= to an ID from conclave agent ls", id);
    else if (!agent_keeps_volumes(agent))
        call_reply_format(call, 409,
                          "%.64s does not report volumes: check for outdated versions with conclave upgrade check",
                          agent->hostname);
    else if (*call->args->point && !stores_point(call, agent))
        call_reply_format(call, 404, "Restore point not found on %.64s: see conclave volume history", agent->hostname);
    else if (agent->ephemeral && imports)
        call_reply_format(call, 409, "%.64s is ephemeral and cannot store persistent volumes: choose another machine",
                          agent->hostname);
    else if (imports ? load_check(call, agent, role) : call_may_read_volume(call, role, call->args->name))
        archive_pass(call, agent, role);
}
