/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/backups/saved_images.h"

#include <string.h>

#include "scheduler/state/backups/backup_status.h"
#include "scheduler/state/services/stacks.h"

/* A new version of a service must get the tag's current build, or fail. A scheduled job may not resolve its tag for
 * weeks, and must still run after the loss of the registry. */
const char *spec_saved_digest(const struct state *state, const Conclave__Services__Spec *spec, const char *pin) {
    const struct backup_target *target = state_backup_target(state);
    if (!target || !target->pulled_images || !spec->image) return NULL;
    if (image_is_pushed(spec->image) || image_disk_path(spec->image)) return NULL;
    const char *digest = strchr(spec->image, '@');
    if (digest) return image_digest_valid(digest + 1) ? digest + 1 : NULL;
    if (!pin) return "";
    return *pin || (spec->schedule && spec->schedule->cron) ? pin : NULL;
}

const struct image *spec_saved_image(const struct state *state, const char *role, const Conclave__Services__Spec *spec,
                                     const char *pin) {
    const char *digest = spec_saved_digest(state, spec, pin);
    const struct image *newest = NULL;
    for (const struct image *i = NULL; digest && (i = state_image_next(state, i ? i->number : 0));) {
        if (!*i->source || strcmp(i->source, spec->image) != 0 || strcmp(i->role, role) != 0) continue;
        if ((!*digest || !strcmp(i->digest, digest)) && (!newest || i->push > newest->push)) newest = i;
    }
    return newest;
}

const struct image *version_saved_image(const struct state *state, const struct version *version) {
    return spec_saved_image(state, version_role(state, version), version->parsed, version_pin(version));
}

bool version_image_is_backed_up(const struct state *state, const struct version *version) {
    const struct image *image = version_saved_image(state, version);
    if (!image || image_needs_backup(state, image)) return false;
    return image_backup(state, image)->upload <= state_backup_target(state)->published;
}
