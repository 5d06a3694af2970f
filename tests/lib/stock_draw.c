/* SPDX-License-Identifier: Apache-2.0
 * Draws resources and conversions from a set, for the random commands and for the simulator. */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "stock_random.h"
#include "wire/resources_reserved.h"

static uint32_t below(struct draw *draw, uint32_t n) {
    return draw->below(draw->ctx, n);
}

/* Takes `text` of the part, or all of it if it has less. */
static void part_add(const struct resources_part *part, const char *text, struct resources *ret) {
    struct resources amount, got = {0};
    CHECK(resources_parse_text(text, &amount, NULL) == 0);
    (void)resources_add(ret, resources_draw(&part->alone, &amount, &got) ? &got : &part->alone);
    resources_done(&amount);
    resources_done(&got);
}

static void little_add(struct draw *draw, const struct resources_part *part, struct resources *ret) {
    char text[80];
    uint32_t n = 1 + below(draw, 4);
    if (resources_amount(&part->alone, part->name) > 0)
        (void)snprintf(text, sizeof text, "%s:%u", part->name,
                       !strcmp(part->name, "mem") || !strcmp(part->name, "disk") ? 64 * n : 1);
    else
        (void)snprintf(text, sizeof text, "ports:[%u-%u]", 31000 + 2 * n, 31000 + 2 * n);
    part_add(part, text, ret);
}

void stock_draw_some(struct draw *draw, const struct resources *pool, const char *role, struct resources *ret) {
    for (uint32_t i = 0; i < resources_count(pool); i++) {
        const struct resources_part part = resources_part(pool, i);
        if (resources_part_serves(&part, role) && below(draw, 2)) little_add(draw, &part, ret);
    }
}

enum wanted { WANT_LOOSER, WANT_DYNAMIC, WANT_DISK, WANT_VOLUME };

static bool is_wanted(const struct resources_part *part, enum wanted wanted, const char *role) {
    bool own = part->role && !strcmp(part->role, role);
    if (!resources_part_serves(part, role) || (part->volume != NULL) != (wanted == WANT_VOLUME)) return false;
    if (wanted == WANT_DISK) return own && !strcmp(part->name, "disk");
    return wanted == WANT_LOOSER ? !own : wanted == WANT_VOLUME || part->dynamic;
}

/* With `one` it takes a single part. */
static void parts_draw(struct draw *draw, const struct resources *pool, enum wanted wanted, const char *role, bool one,
                       struct resources *ret) {
    uint32_t count = resources_count(pool), first = count ? below(draw, count) : 0;
    for (uint32_t i = 0; i < count && !(one && !resources_empty(ret)); i++) {
        const struct resources_part part = resources_part(pool, (first + i) % count);
        if (!is_wanted(&part, wanted, role) || (!one && below(draw, 3) == 0)) continue;
        if (wanted == WANT_DYNAMIC && below(draw, 2))
            (void)resources_add(ret, &part.alone);
        else
            little_add(draw, &part, ret);
    }
}

/* Makes a volume of `like`, which is one part of disk or another volume. An `id` of NULL keeps that of `like`. */
static void volume_add(const struct resources *like, const char *id, bool shared, int64_t milli,
                       struct resources *ret) {
    Conclave__Log__Disk disk = CONCLAVE__LOG__DISK__INIT;
    Conclave__Log__DiskMount mount = CONCLAVE__LOG__DISK_MOUNT__INIT;
    Conclave__Log__Resources *m = resources_to_log(like, NULL);
    Conclave__Log__Resource *part = m->parts[0], before = *part;
    struct resources made;
    disk.volume = mount.path = (char *)id;
    if (id) part->disk = &disk, part->mount = &mount, part->has_shared = part->shared = shared;
    part->amount = milli;
    CHECK(resources_from_log_reserved(m, &made, NULL) == 0 && resources_add(ret, &made) == 0);
    *part = before;
    conclave__log__resources__free_unpacked(m, NULL);
    resources_done(&made);
}

static void reserve_draw(struct draw *draw, const char *role, const struct resources *from, struct resources *ret) {
    Conclave__Log__ReservationLabel label = CONCLAVE__LOG__RESERVATION_LABEL__INIT, *labels[] = {&label};
    Conclave__Log__Reservation reservation = CONCLAVE__LOG__RESERVATION__INIT;
    label.key = (char *)"purpose";
    reservation.role = (char *)role;
    reservation.labels = labels;
    reservation.n_labels = below(draw, 4) == 0;
    if (resources_push_reservation(from, &reservation, ret, NULL)) resources_done(ret);
}

/* Turns `small`, a volume, into the two sides of a change of its size by a quarter. False: `pool` has no disk for
 * it. */
static uint32_t resize_draw(struct draw *draw, const struct resources *pool, struct resources *from,
                            struct resources *to) {
    struct resources disk = {0}, piece = {0}, amount;
    int64_t size = resources_amount(from, "disk"), step = 32000;
    bool grows = below(draw, 2);
    CHECK(resources_parse_text("disk:32", &amount, NULL) == 0);
    resources_map(from, RESOURCES_UNDERLYING, &disk);
    bool can = size > step && resources_draw(&disk, &amount, &piece) && (!grows || resources_contains(pool, &piece));
    if (can) volume_add(from, NULL, false, grows ? size + step : size - step, to);
    if (can) (void)resources_add(grows ? from : to, &piece);
    resources_done(&disk);
    resources_done(&piece);
    resources_done(&amount);
    return grows ? CONVERSION_GROW : CONVERSION_SHRINK;
}

uint32_t stock_draw_conversion(struct draw *draw, const struct resources *pool, const char *role,
                               struct resources *ret_from, struct resources *ret_to) {
    static const char *const ids[] = {"a", "b", "c#1", "d", "e", "f"};
    static const uint32_t types[] = {CONVERSION_RESERVE, CONVERSION_RESERVE, CONVERSION_UNRESERVE, CONVERSION_UNRESERVE,
                                     CONVERSION_CREATE,  CONVERSION_CREATE,  CONVERSION_DESTROY,   CONVERSION_GROW};
    uint32_t type = types[below(draw, sizeof types / sizeof *types)];
    enum wanted wanted = type == CONVERSION_RESERVE     ? WANT_LOOSER
                         : type == CONVERSION_UNRESERVE ? WANT_DYNAMIC
                         : type == CONVERSION_CREATE    ? WANT_DISK
                                                        : WANT_VOLUME;
    resources_done(ret_from);
    resources_done(ret_to);
    parts_draw(draw, pool, wanted, role, wanted >= WANT_DISK, ret_from);
    if (resources_empty(ret_from)) return 0;
    if (type == CONVERSION_RESERVE) reserve_draw(draw, role, ret_from, ret_to);
    if (type == CONVERSION_UNRESERVE) resources_map(ret_from, RESOURCES_POPPED, ret_to);
    if (type == CONVERSION_DESTROY) resources_map(ret_from, RESOURCES_UNDERLYING, ret_to);
    if (type == CONVERSION_GROW) type = resize_draw(draw, pool, ret_from, ret_to);
    if (type == CONVERSION_CREATE) {
        const char *id = ids[below(draw, sizeof ids / sizeof *ids)];
        volume_add(ret_from, id, below(draw, 3) == 0, resources_amount(ret_from, "disk"), ret_to);
    }
    return resources_empty(ret_to) ? 0 : type;
}
