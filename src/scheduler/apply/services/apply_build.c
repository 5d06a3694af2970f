/* SPDX-License-Identifier: Apache-2.0
 * A version learns its build from its copies (builds.h). */
#include <stdio.h>
#include <string.h>

#include "scheduler/apply/services/apply_services.h"
#include "scheduler/state/services/builds.h"
#include "scheduler/state/services/status_labels.h"
#include "wire/container_values.h"
#include "wire/task_labels.h"

/* Whether the version brings nothing new, and the copy that it was to replace first can still stay. */
static bool is_needless(const struct state *state, const struct version *version, const struct slot *slot) {
    const struct service *service = state_service(state, version->service);
    if (!version->if_new || service->phase != SERVICE_UPDATING || service->version != version->number) return false;
    const struct version *before = state_version(state, service->previous);
    return !strcmp(before->digest, version->digest) && spec_equal(before->spec, version->spec) &&
           slot->old_version == before->number && !slot->old_stop_ms;
}

/* Every resolution of a tag counts as a pull. Otherwise `compose up` would return the service to an older build. */
static void pulled_tag_follow(struct apply *a, const struct version *version) {
    const Conclave__Services__Spec *spec = version->parsed;
    const char *role = service_role(a->state, state_service(a->state, version->service));
    const struct pulled_tag *tag = spec->stack ? state_pulled_tag(a->state, role, spec->stack, spec->image) : NULL;
    if (tag) pulled_tag_move(a->state, tag, version->digest, a->wall_ms);
}

enum build_verdict build_pin(struct apply *a, const struct version *version, const struct slot *slot,
                             const char *digest) {
    struct version *pinned = version_change(a->state, version->number);
    text_set(&pinned->digest, digest);
    pinned->scout = 0;
    pulled_tag_follow(a, pinned);
    pinned->same_build = is_needless(a->state, pinned, slot);
    return pinned->same_build ? BUILD_NEEDLESS : BUILD_FINE;
}

enum build_verdict build_report_take(struct apply *a, const struct slot *slot, const struct task *task) {
    const struct version *version =
        state_version(a->state, task->number == slot->task ? slot->version : slot->old_version);
    char digest[IMAGE_DIGEST_TEXT];
    if (!version->pins || !label_reported(a->state, task, IMAGE_DIGEST_LABEL, image_digest_valid, digest))
        return BUILD_FINE;
    if (*version->digest) return strcmp(version->digest, digest) ? BUILD_WRONG : BUILD_FINE;
    return build_pin(a, version, slot, digest);
}

bool build_volumes_take(struct apply *a, const struct slot *slot, const struct task *task) {
    const struct version *version = state_version(a->state, slot->version);
    char found[IMAGE_VOLUMES_BYTES], all[2 * IMAGE_VOLUMES_BYTES];
    if (!version->keeps_image_volumes || task->state != TASK_FAILED ||
        !label_reported(a->state, task, LABEL_IMAGE_VOLUMES, spec_image_volumes_valid, found) || !*found)
        return false;
    if (task->launch.index <= version->volumes_index) return true; /* another copy has told meanwhile */
    (void)snprintf(all, sizeof all, "%s%s%s", version->image_volumes, *version->image_volumes ? ":" : "", found);
    if (!spec_image_volumes_valid(all)) return false;
    struct version *changed = version_change(a->state, version->number);
    text_set(&changed->image_volumes, all);
    changed->volumes_index = a->index;
    version_mounts_derive(changed);
    return true;
}
