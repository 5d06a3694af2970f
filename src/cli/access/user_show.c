/* SPDX-License-Identifier: Apache-2.0
 * conclave user ls, user show and audit. */
#include <stdio.h>

#include "base/clock.h"
#include "cli/access/commands.h"
#include "cli/access/user.h"
#include "cli/client/api.h"
#include "cli/term/list.h"
#include "cli/term/print.h"

static const struct request fresh_read = {.headers = {READ_LINEARIZABLE}, .timeout_ms = 10000};

static const char *name_cell(const void *row, char ret[CELL_BYTES]) {
    const Conclave__Admin__Principal *p = row;
    (void)ret;
    return *p->name ? p->name : "(anybody)";
}

static const char *expires_cell(const void *row, char ret[CELL_BYTES]) {
    const Conclave__Admin__Principal *p = row;
    if (!p->expires_wall_ms) return "never";
    return p->expires_wall_ms <= clock_wall_ms() ? "expired" : wall_text(p->expires_wall_ms, ret);
}

static const char *rights_cell(const void *row, char ret[CELL_BYTES]) {
    const Conclave__Admin__Principal *p = row;
    (void)ret;
    return *p->rights ? p->rights : NULL;
}

static void principals_print(Conclave__Admin__Principal *const *list, size_t n, enum output output) {
    static const struct column columns[] = {{"NAME", .cell = name_cell},
                                            {"KIND", .field = "kind"},
                                            {"EXPIRES", .cell = expires_cell},
                                            {"RIGHTS", .cell = rights_cell},
                                            {0}};
    print_wide(); /* a right must never be cut off */
    list_print(output, columns, list, n, NULL);
}

static int list_show(const struct options *o, const Conclave__Admin__Principals *all, bool confirm, struct err *err) {
    principals_print(all->principals, all->n_principals, o->output);
    if (all->unconfirmed && !confirm)
        fprintf(stderr, "conclave: note: these users were restored from an earlier state. Revoke any access they "
                        "should no longer have, then run conclave user ls --confirm\n");
    return confirm ? users_confirm(o, all->incarnation, err) : 0;
}

CLI_COMMAND("user", "ls", user_ls_main, .help = "list users and their permissions", .like = "users principals");
int user_ls_main(int argc, char **argv) {
    struct options o = {0};
    bool confirm = false;
    const struct flag table[] = {
        OPTION_FLAGS(o),
        {"confirm", FLAG_BOOL, &confirm, 0, 0, false, "", "confirm the user list after a restore and clear the alarm"},
        {0}};
    struct err err = {0};
    struct arena arena;
    const Conclave__Admin__Principals *all = NULL;
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    int rc = api_ask(&o, API(list_users, &all), &fresh_read, &arena, &err);
    if (rc == 0) rc = list_show(&o, all, confirm, &err);
    arena_done(&arena);
    return rc ? fail(&err) : 0;
}

/* All principals may ask who they are; only administrators may read the list. */
static int principal_find(const struct options *o, const char *name, struct arena *arena,
                          Conclave__Admin__Principal **ret, struct err *err) {
    const Conclave__Admin__Principals *all = NULL;
    int rc = api_ask(o, API(get_current_user, ret), &fresh_read, arena, err);
    if (rc || !name || !strcmp(name, (*ret)->name)) return rc;
    rc = api_ask(o, API(list_users, &all), &fresh_read, arena, err);
    if (rc) return rc;
    for (size_t i = 0; i < all->n_principals; i++) {
        *ret = all->principals[i];
        if (!strcmp(name, (*ret)->name)) return 0;
    }
    return err_set(err, ERR_NOT_FOUND, "user '%.64s' not found; list users with conclave user ls", name);
}

CLI_COMMAND("user", "show", user_show_main, "[NAME]", .help = "show details of a user, or of the current user",
            .like = "whoami");
int user_show_main(int argc, char **argv) {
    struct options o = {0};
    const struct flag table[] = {OPTION_FLAGS(o), {0}};
    struct err err = {0};
    struct arena arena;
    Conclave__Admin__Principal *p = NULL;
    char time[32];
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    int rc = principal_find(&o, rest < argc ? argv[rest] : NULL, &arena, &p, &err);
    if (rc == 0 && o.output != OUTPUT_TABLE) print_row(&p->base);
    if (rc == 0 && o.output == OUTPUT_TABLE) {
        principals_print(&p, 1, OUTPUT_TABLE);
        if (p->old_expires_wall_ms > clock_wall_ms())
            printf("\nIts old secret is valid until %s.\n", wall_text(p->old_expires_wall_ms, time));
    }
    arena_done(&arena);
    return rc ? fail(&err) : 0;
}

static const struct column audit_columns[] = {
    {"TIME", .field = "wall_ms", .format = wall_text},
    {"PRINCIPAL", .field = "principal"},
    {"ACTION", .field = "action"},
    {"DETAIL", .field = "detail"},
    {"POSITION", .field = "position"},
    {0},
};

/* Drops the entries of other principals from the message, unless `only` is NULL. */
static void audit_print(const struct options *o, Conclave__Admin__Audit *audit, const char *only) {
    size_t n = 0;
    for (size_t i = 0; i < audit->n_entries; i++)
        if (!only || !strcmp(only, audit->entries[i]->principal)) audit->entries[n++] = audit->entries[i];
    audit->n_entries = n;
    list_print(o->output, audit_columns, audit->entries, n, NULL);
}

CLI_COMMAND("audit", NULL, audit_main, "[PRINCIPAL]", .help = "show the audit log of the last 1,000 changes",
            .about = "A cluster without users has no audit log; use conclave events instead.");
int audit_main(int argc, char **argv) {
    struct options o = {0};
    const struct flag table[] = {OPTION_FLAGS(o), {0}};
    struct err err = {0};
    struct arena arena;
    Conclave__Admin__Audit *audit = NULL;
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    int rc = api_ask(&o, API(get_audit_log, &audit), &fresh_read, &arena, &err);
    if (rc == 0) audit_print(&o, audit, rest < argc ? argv[rest] : NULL);
    arena_done(&arena);
    return rc ? fail(&err) : 0;
}
