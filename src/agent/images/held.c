/* SPDX-License-Identifier: Apache-2.0 */
#include <stdlib.h>

#include "agent/common/architecture.h"
#include "agent/images/private.h"

/* An agent that has not looked at its disk yet says nothing, because an empty list would be untrue. */
void held_report(struct images *images) {
    Conclave__Images__Held report = CONCLAVE__IMAGES__HELD__INIT;
    size_t count = images->held.count;
    if (images->level < PUSHED_LEVEL || !images->surveyed || images->closing) return;
    Conclave__Images__Copy *copies = calloc(count + 1, sizeof *copies), *list[PUSHED_IMAGES_MAX];
    images->report_due = !copies;
    if (!copies) return;
    for (size_t i = 0; i < count; i++) {
        conclave__images__copy__init(list[i] = &copies[i]);
        copies[i].role = images->held.items[i].role;
        copies[i].digest = images->held.items[i].digest;
        copies[i].has_bytes = true;
        copies[i].bytes = images->held.items[i].bytes;
    }
    report.copies = list;
    report.n_copies = count;
    report.architecture = (char *)OWN_ARCHITECTURE;
    report.has_full = report.full = images->full_until_ms != 0;
    images->report_due = images->options.send(images->options.ctx, FRAME(IMAGES_HELD), &report.base) != 0;
    free(copies);
}

void held_add(struct images *images, const char *role, const char *digest, uint64_t bytes) {
    if (shelf_list_add(&images->held, role, digest, bytes)) held_report(images);
}

void held_replace(struct images *images, struct shelf_list *list) {
    bool same = images->surveyed && list->count == images->held.count;
    for (size_t i = 0; same && i < list->count; i++)
        same = shelf_image_order(&list->items[i], &images->held.items[i]) == 0;
    free(images->held.items);
    images->held = *list;
    images->surveyed = true;
    if (!same) held_report(images);
}
