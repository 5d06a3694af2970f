/* SPDX-License-Identifier: Apache-2.0
 * conclave role ls and role show say who has which share of the cluster. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cli/client/api.h"
#include "cli/service/framework_why.h"
#include "cli/service/role_hints.h"
#include "cli/term/list.h"
#include "cli/term/plain.h"
#include "scheduler/state/state.h"

static const char *role_share_cell(const void *row, char ret[CELL_BYTES]) {
    return cell_printf(ret, "%.1f%%", ((const Conclave__Roles__Role *)row)->share * 100);
}

static const char *leaf_share_cell(const void *row, char ret[CELL_BYTES]) {
    return cell_printf(ret, "%.1f%%", ((const Conclave__Roles__Leaf *)row)->share * 100);
}

static const char *state_cell(const void *row, char ret[CELL_BYTES]) {
    (void)ret;
    return framework_state_words(((const Conclave__Roles__Leaf *)row)->state);
}

static const char *weight_cell(const void *row, char ret[CELL_BYTES]) {
    const Conclave__Roles__Role *role = row;
    return cell_printf(ret, "%.10g", role->has_weight ? role->weight : 1);
}

static const struct column role_columns[] = {
    {"ROLE", .field = "name"},         {"SHARE", .cell = role_share_cell}, {"FRAMEWORKS", .field = "frameworks"},
    {"SERVICES", .field = "services"}, {"WAITING", .field = "waiting"},    {"USED", .field = "used"},
    {"RESERVED", .field = "reserved"}, {"WEIGHT", .cell = weight_cell},    {"GUARANTEE", .field = "guarantee"},
    {"LIMIT", .field = "limit"},       {"OFFERED", .field = "offered"},    {0},
};

static const struct column leaf_columns[] = {
    {"FRAMEWORK", .field = "framework"},
    {"NAME", .field = "name"},
    {"STATE", .cell = state_cell},
    {"SHARE", .cell = leaf_share_cell},
    {"OFFERS", .field = "offers"},
    {"USED", .field = "used"},
    {0},
};

static void counts_print(const Conclave__Roles__Role *role) {
    bool first = true;
    for (size_t i = 0; i < role->n_counts; i++) {
        const Conclave__Roles__Count *count = role->counts[i];
        if (!count->has_max) continue;
        (void)printf("%s%" PRIu64 " of at most %" PRIu64 " %s", first ? "\nIt has " : ", ", count->count, count->max,
                     count->name);
        first = false;
    }
    if (!first) (void)puts(".");
}

static void waiters_print(const Conclave__Roles__Roles *list) {
    const char *gap = "\n";
    for (size_t i = 0; i < list->n_roles; i++) {
        const Conclave__Roles__Role *role = list->roles[i];
        for (size_t k = 0; k < role->n_waiters; k++, gap = "") {
            text_plain(role->waiters[k]->reason);
            (void)printf("%s%s: %s\n", gap, role->waiters[k]->service, role->waiters[k]->reason);
        }
        text_plain(role->name);
        if (role->waiting > role->n_waiters)
            (void)printf("%zu more wait in %s; conclave ps and conclave batch ls list them\n",
                         role->waiting - role->n_waiters, role->name);
    }
}

static int unused_tell(const struct options *o, const char *role, struct err *err) {
    char near[ID_BYTES_MAX + 1];
    if (!role_valid(role)) return err_set(err, ERR_NOT_FOUND, "invalid role name '%.60s': " ROLE_RULE, role);
    if (role_use_ask(o, role, near) == ROLE_NEW && *near)
        return err_set(err, ERR_NOT_FOUND, "role '%.80s' is not in use; did you mean %.80s?", role, near);
    return err_set(err, ERR_NOT_FOUND, "role '%.80s' is not in use; list roles with conclave role ls", role);
}

static void roles_print(const struct options *o, const Conclave__Roles__Roles *list, bool one) {
    if (one && o->output != OUTPUT_TABLE) {
        print_row(&list->base);
        return;
    }
    list_print(o->output, role_columns, list->roles, list->n_roles, NULL);
    if (one) counts_print(list->roles[0]);
    if (one && list->roles[0]->mounts) (void)printf("\nIt may mount %s.\n", list->roles[0]->mounts);
    if (one && list->roles[0]->max_image_mb)
        (void)printf("\nIts pushed images may use %u MB on each agent.\n", list->roles[0]->max_image_mb);
    if (one && list->roles[0]->cpu_binding)
        (void)puts("\nCPU binding is on: each batch task runs on only as many CPUs as it requests.");
    if (one && list->roles[0]->identity)
        (void)printf("\nThe default identity of its batches is %s.\n", list->roles[0]->identity);
    if (one && list->roles[0]->multi_node)
        (void)puts("\nMulti-node jobs are on: a Slurm job gets one machine for each node that it requests.");
    if (one && list->roles[0]->elastic)
        (void)puts("\nIts batches are elastic by default: they yield to the fair shares of other roles.");
    if (one && list->roles[0]->snapshot_bytes)
        (void)printf("\nIts volume snapshots use %s.\n", size_text(list->roles[0]->snapshot_bytes, (char[24]){0}));
    if (one) waiters_print(list);
    if (!one || list->roles[0]->n_leaves == 0) return;
    (void)putchar('\n');
    list_print(OUTPUT_TABLE, leaf_columns, list->roles[0]->leaves, list->roles[0]->n_leaves, NULL);
}

static int roles_main(bool one, int argc, char **argv) {
    struct options o = {0};
    const struct flag table[] = {OPTION_FLAGS(o), {0}};
    struct err err = {0};
    struct arena arena;
    const Conclave__Roles__Roles *list = NULL;
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    if (one && (!*argv[rest] || strlen(argv[rest]) > STATE_ID_MAX)) {
        (void)err_set(&err, ERR_INVALID, "a role name must be 1 to %d bytes long", STATE_ID_MAX);
        return usage_error(&err);
    }
    arena_init(&arena, CLIENT_ANSWER_MAX);
    int rc =
        api_read_leader(&o, API(list_roles, &list, .waiting = true, .role = one ? argv[rest] : NULL), &arena, &err);
    if (rc == 0 && one && list->n_roles == 0) rc = unused_tell(&o, argv[rest], &err);
    if (rc == 0) roles_print(&o, list, one);
    arena_done(&arena);
    return rc ? fail(&err) : 0;
}

CLI_COMMAND("role", "ls", role_ls_main, .help = "list roles and their shares of the cluster", .like = "roles shares");
int role_ls_main(int argc, char **argv) {
    return roles_main(false, argc, argv);
}

CLI_COMMAND("role", "show", role_show_main, "ROLE", .help = "show a role's resource usage and pending demand");
int role_show_main(int argc, char **argv) {
    return roles_main(true, argc, argv);
}
