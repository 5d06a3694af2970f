/* SPDX-License-Identifier: Apache-2.0
 * conclave volume verify asks for a comparison of a replicated volume's two sides, and shows its progress. */
#include <inttypes.h>
#include <stdio.h>

#include "cli/service/volume_find.h"
#include "cli/term/interrupt.h"
#include "cli/term/print.h"
#include "cli/volume/commands.h"

#define LOOK_MS 200
#define GOES_ON (-1000)

struct verify {
    struct service_client client;
    struct volume_query query;
    const VolumeRow *volume;
    uint64_t least; /* earlier comparisons are not this one */
    uint32_t told_percent;
};

static int verify_judge(struct verify *f, const VolumeRow *v) {
    struct service_client *c = &f->client;
    const Conclave__Catalog__Replication *r = v ? v->replication : NULL;
    char size[24];
    if (r && r->verify != r->verified) {
        if (r->synced_percent > f->told_percent)
            fprintf(stderr, "%s: %" PRIu32 "%% compared\n", f->volume->name, f->told_percent = r->synced_percent);
        return GOES_ON;
    }
    if (!r || r->verified < f->least)
        return err_set(&c->err, ERR_IO,
                       "the comparison of %.60s was given up, because its sides have lost their link or changed their "
                       "roles; repeat it when conclave volume ls shows a current secondary",
                       f->volume->name);
    if (c->o.output != OUTPUT_TABLE) print_row(&v->base);
    if (r->differing_bytes)
        return err_set(&c->err, ERR_IO,
                       "%s of %.40s differ between its sides; DRBD copies those blocks from %.40s when the sides next "
                       "connect, as after a reboot of the secondary's machine",
                       size_text(r->differing_bytes, size), v->name, v->machine);
    service_say(c, "%s: its sides on %s and %s are equal", v->name, v->machine, r->secondary ? r->secondary : "?");
    return 0;
}

static int verify_look(struct verify *f) {
    const struct volume_query same = {.name = f->volume->name, .role = f->volume->role};
    VolumeList *list = NULL;
    struct arena arena;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    int rc = volumes_get(&f->client, &same, &arena, &list);
    if (rc == 0) rc = verify_judge(f, volume_of_number(list, f->volume->number));
    arena_done(&arena);
    return rc;
}

static int verify(struct verify *f, bool detach) {
    struct service_client *c = &f->client;
    Conclave__Catalog__VolumeChanged *changed = NULL;
    VolumeRow *v = NULL;
    bool unsure = false;
    int rc = volume_find(c, &f->query, &v);
    if (rc) return rc;
    if (!v->replication)
        return err_set(&c->err, ERR_EXISTS, "%.100s is not replicated, so it has no two sides to compare", v->name);
    if ((rc = volume_send(c, f->volume = v, "verify", NULL, &changed, &unsure))) return rc;
    bool joins = !changed->changed && v->replication->verify != v->replication->verified;
    f->least = v->replication->verify + !joins;
    if (detach && c->o.output != OUTPUT_TABLE) print_row(&changed->base);
    service_say(c, "%s: its sides are being compared%s", v->name,
                detach ? "; conclave volume show has the result" : "");
    if (detach) return 0;
    interrupt_catch();
    while ((rc = verify_look(f)) == GOES_ON && !interrupted())
        interrupt_sleep_ms(LOOK_MS);
    if (rc != GOES_ON) return rc;
    fprintf(stderr, "conclave: the comparison goes on; conclave volume show %s has the result\n", v->name);
    return EXIT_INTERRUPTED;
}

int volume_verify_main(int argc, char **argv) {
    static struct verify f = {.query.any_side = true};
    bool detach = false;
    const struct flag table[] = {OPTION_FLAGS(f.client.o),
                                 VOLUME_FLAGS(f.query),
                                 {"detach,d", FLAG_BOOL, &detach, 0, 0, false, "", "do not wait for the result"},
                                 {0}};
    int rest, code;
    if (service_client_begin(&f.client, table, argc, argv, &rest, &code)) return code;
    f.query.name = argv[rest];
    return service_client_end(&f.client, verify(&f, detach));
}
