/* SPDX-License-Identifier: Apache-2.0
 * The two checks of a replicated volume: conclave volume verify compares its sides, and conclave volume repair checks
 * its file system. Each starts the check and then waits for the result. */
#include <inttypes.h>
#include <stdio.h>

#include "cli/service/volume_find.h"
#include "cli/term/interrupt.h"
#include "cli/term/print.h"

#define POLL_MS 200
#define PENDING (-1000)

struct check {
    struct service_client client;
    struct volume_query query;
    struct volume_body body;
    bool detach;
    const VolumeRow *volume;
    uint64_t least; /* a check with a lower ID is an earlier one */
    uint32_t shown_percent;
    bool shown_differences;
};

/* Returns PENDING, or the result. The row is NULL if the volume is gone. */
typedef int check_result(struct check *check, const VolumeRow *v);

static int check_poll(struct check *check, check_result *result) {
    const struct volume_query same = {.name = check->volume->name, .role = check->volume->role};
    VolumeList *list = NULL;
    struct arena arena;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    int rc = volumes_get(&check->client, &same, &arena, &list);
    if (rc == 0) rc = result(check, volume_of_number(list, check->volume->number));
    arena_done(&arena);
    return rc;
}

static int check_run(struct check *check, enum api_id action, const char *activity, check_result *result) {
    struct service_client *c = &check->client;
    Conclave__Catalog__VolumeChanged *changed = NULL;
    const char *name = check->volume->name;
    bool unsure = false;
    int rc = volume_send(c, check->volume, action, &check->body, &changed, &unsure);
    if (rc) return rc;
    if (check->detach && c->o.output != OUTPUT_TABLE) print_row(&changed->base);
    service_say(c, "%s: %s%s", name, activity, check->detach ? "; conclave volume show has the result" : "");
    if (check->detach) return 0;
    interrupt_catch();
    while ((rc = check_poll(check, result)) == PENDING && !interrupted())
        interrupt_sleep_ms(POLL_MS);
    if (rc != PENDING) return rc;
    fprintf(stderr, "conclave: the %s continues in the background; for the result, run conclave volume show %s\n",
            api_verb(&api_operations[action]), name);
    return EXIT_INTERRUPTED;
}

static int replicated_find(struct check *check, const char *name, const char *lack) {
    VolumeRow *v = NULL;
    check->query.name = name;
    check->query.any_side = true;
    int rc = volume_find(&check->client, &check->query, &v);
    if (rc) return rc;
    check->volume = v;
    return v->replication
               ? 0
               : err_set(&check->client.err, ERR_EXISTS, "%.100s is not replicated, so it has no %s", v->name, lack);
}

/* ---- verify ---- */

static int verify_result(struct check *check, const VolumeRow *v) {
    struct service_client *c = &check->client;
    const Conclave__Catalog__Replication *r = v ? v->replication : NULL;
    char size[24];
    if (r && r->verify != r->verified && r->verified < check->least) {
        if (r->synced_percent > check->shown_percent) {
            check->shown_percent = r->synced_percent;
            fprintf(stderr, "%s: %" PRIu32 "%% compared\n", v->name, r->synced_percent);
        }
        return PENDING;
    }
    if (!r || r->verified < check->least)
        return err_set(&c->err, ERR_IO,
                       "verification of %.60s was aborted because the replicas disconnected or switched roles; try "
                       "again when conclave volume ls shows that the secondary is current",
                       check->volume->name);
    if (r->differing_bytes && check->body.repair && !r->current && v->reachable) {
        if (!check->shown_differences)
            service_say(c, "%s: %s differ; copying them from %s", v->name, size_text(r->differing_bytes, size),
                        v->machine);
        check->shown_differences = true;
        return PENDING;
    }
    if (c->o.output != OUTPUT_TABLE) print_row(&v->base);
    if (r->differing_bytes)
        return err_set(&c->err, ERR_IO,
                       "%s of %.40s differ between replicas, and either may be corrupt; check the data, then rerun "
                       "with --repair to copy the differing blocks from %.40s",
                       size_text(r->differing_bytes, size), v->name, v->machine);
    service_say(c, "%s: its sides on %s and %s are equal", v->name, v->machine, r->secondary ? r->secondary : "?");
    return 0;
}

CLI_COMMAND("volume", "verify", volume_verify_main, "VOLUME", .help = "compare the two replicas of a replicated volume",
            .about = "Services keep running during the comparison. Exits with 1 if any blocks differ.");
int volume_verify_main(int argc, char **argv) {
    static struct check check;
    const struct flag table[] = {
        OPTION_FLAGS(check.client.o),
        VOLUME_FLAGS(check.query),
        {"repair", FLAG_BOOL, &check.body.repair, 0, 0, false, "", "overwrite differing blocks on the secondary"},
        {"detach,d", FLAG_BOOL, &check.detach, 0, 0, false, "", "do not wait for the result"},
        {0}};
    int rest, code;
    if (service_client_begin(&check.client, table, argc, argv, &rest, &code)) return code;
    int rc = replicated_find(&check, argv[rest], "replicas to compare");
    if (rc) return service_client_end(&check.client, rc);
    check.least = check.volume->replication->verified + 1;
    return service_client_end(&check.client,
                              check_run(&check, API_verify_volume, "its sides are being compared", verify_result));
}

/* ---- repair ---- */

static int repair_result(struct check *check, const VolumeRow *v) {
    struct service_client *c = &check->client;
    const Conclave__Catalog__Replication *r = v ? v->replication : NULL;
    if (!r || (r->repaired < check->least && !v->reachable))
        return err_set(&c->err, ERR_IO, "the repair of %.60s was interrupted: see conclave volume show",
                       check->volume->name);
    if (r->repaired < check->least) return PENDING;
    if (c->o.output != OUTPUT_TABLE) print_row(&v->base);
    if (r->repair_error) return err_set(&c->err, ERR_IO, "%.40s: %s", v->machine, r->repair_error);
    service_say(c, "%s: its file system is clean", v->name);
    return 0;
}

static int comparison_result(struct check *check, const VolumeRow *v) {
    const Conclave__Catalog__Replication *r = v ? v->replication : NULL;
    return r && r->verified >= check->least ? 0 : verify_result(check, v);
}

/* A repair writes to both sides. The masters reject it if this shows that only one of them may be damaged. */
static int sides_compare(struct check *check) {
    if (!check->volume->replication->current || !check->volume->trouble) return 0;
    bool detach = check->detach;
    check->detach = false;
    check->least = check->volume->replication->verified + 1;
    int rc = check_run(check, API_verify_volume, "its sides are being compared first", comparison_result);
    check->detach = detach;
    return rc;
}

CLI_COMMAND("volume", "repair", volume_repair_main, "VOLUME", .help = "repair the file system of a replicated volume",
            .about = "Runs e2fsck -f -y, which may remove damaged files. Stop the services that use the volume first.");
int volume_repair_main(int argc, char **argv) {
    static struct check check;
    const struct flag table[] = {OPTION_FLAGS(check.client.o),
                                 VOLUME_FLAGS(check.query),
                                 {"detach,d", FLAG_BOOL, &check.detach, 0, 0, false, "", "do not wait for the result"},
                                 {0}};
    int rest, code;
    if (service_client_begin(&check.client, table, argc, argv, &rest, &code)) return code;
    int rc = replicated_find(&check, argv[rest], "dedicated file system");
    if (rc == 0) rc = sides_compare(&check);
    if (rc) return service_client_end(&check.client, rc);
    check.least = check.volume->replication->repaired + 1;
    return service_client_end(&check.client,
                              check_run(&check, API_repair_volume, "its file system is being checked", repair_result));
}
