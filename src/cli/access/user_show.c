/* SPDX-License-Identifier: Apache-2.0
 * conclave user ls, user show and audit. */
#include <stdio.h>

#include "base/clock.h"
#include "cli/client/client.h"
#include "cli/access/commands.h"
#include "cli/term/print.h"
#include "cli/access/user.h"
#include "conclave/admin.pb-c.h"

static int ask(const struct options *o, const char *path, const ProtobufCMessageDescriptor *type, struct arena *arena,
               ProtobufCMessage **ret, struct err *err) {
    const struct request request = {
        .method = "GET", .path = path, .headers = {"Conclave-Read: linearizable"}, .timeout_ms = 10000};
    return client_ask_message(o, &request, type, arena, ret, err);
}

static void principals_print(Conclave__Admin__Principal *const *list, size_t n) {
    static const char *const columns[] = {"NAME", "KIND", "EXPIRES", "RIGHTS", NULL};
    struct table *t = table_new(columns);
    for (size_t i = 0; i < n; i++) {
        const Conclave__Admin__Principal *p = list[i];
        char time[32];
        const char *expires = !p->expires_wall_ms                     ? "never"
                              : p->expires_wall_ms <= clock_wall_ms() ? "expired"
                                                                      : wall_text(p->expires_wall_ms, time);
        table_row(t, (const char *const[]){*p->name ? p->name : "(anybody)", p->kind, expires,
                                           *p->rights ? p->rights : NULL});
    }
    print_wide(); /* a right must never be cut off */
    table_print_free(t);
}

static int list_show(const struct options *o, const Conclave__Admin__Principals *all, bool confirm, struct err *err) {
    struct rows rows;
    if (o->output == OUTPUT_TABLE) {
        principals_print(all->principals, all->n_principals);
    } else {
        rows_begin(&rows, o->output);
        for (size_t i = 0; i < all->n_principals; i++)
            rows_message(&rows, &all->principals[i]->base);
        rows_end(&rows);
    }
    if (all->unconfirmed && !confirm)
        fprintf(stderr, "conclave: note: a restore brought these back. Revoke again what is too much, then run "
                        "conclave user ls --confirm\n");
    return confirm ? users_confirm(o, all->incarnation, err) : 0;
}

int user_ls_main(int argc, char **argv) {
    struct options o = {0};
    bool confirm = false;
    const struct flag table[] = {
        OPTION_FLAGS(o),
        {"confirm", FLAG_BOOL, &confirm, 0, 0, false, "", "after a restore: the list is right, so end the alarm"},
        {0}};
    struct err err = {0};
    struct arena arena;
    ProtobufCMessage *message = NULL;
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    int rc = ask(&o, "/conclave/v1/users", &conclave__admin__principals__descriptor, &arena, &message, &err);
    if (rc == 0) rc = list_show(&o, (const Conclave__Admin__Principals *)message, confirm, &err);
    arena_done(&arena);
    return rc ? fail(&err) : 0;
}

/* All principals may ask who they are; only administrators may read the list. */
static int principal_find(const struct options *o, const char *name, struct arena *arena,
                          Conclave__Admin__Principal **ret, struct err *err) {
    ProtobufCMessage *message = NULL;
    int rc = ask(o, "/conclave/v1/whoami", &conclave__admin__principal__descriptor, arena, &message, err);
    *ret = (Conclave__Admin__Principal *)message;
    if (rc || !name || !strcmp(name, (*ret)->name)) return rc;
    rc = ask(o, "/conclave/v1/users", &conclave__admin__principals__descriptor, arena, &message, err);
    if (rc) return rc;
    const Conclave__Admin__Principals *all = (const Conclave__Admin__Principals *)message;
    for (size_t i = 0; i < all->n_principals; i++) {
        *ret = all->principals[i];
        if (!strcmp(name, (*ret)->name)) return 0;
    }
    return err_set(err, ERR_NOT_FOUND, "there is no principal '%.64s'; conclave user ls lists them", name);
}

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
        principals_print(&p, 1);
        if (p->old_expires_wall_ms > clock_wall_ms())
            printf("\nIts old secret is valid until %s.\n", wall_text(p->old_expires_wall_ms, time));
    }
    arena_done(&arena);
    return rc ? fail(&err) : 0;
}

static void audit_print(const struct options *o, const Conclave__Admin__Audit *audit, const char *only) {
    static const char *const columns[] = {"TIME", "PRINCIPAL", "ACTION", "DETAIL", "POSITION", NULL};
    struct table *t = o->output == OUTPUT_TABLE ? table_new(columns) : NULL;
    struct rows rows;
    char time[32];
    if (!t) rows_begin(&rows, o->output);
    for (size_t i = 0; i < audit->n_entries; i++) {
        const Conclave__Admin__AuditEntry *e = audit->entries[i];
        if (only && strcmp(only, e->principal)) continue;
        if (t)
            table_row(
                t, (const char *const[]){wall_text(e->wall_ms, time), e->principal, e->action, e->detail, e->position});
        else
            rows_message(&rows, &e->base);
    }
    if (t)
        table_print_free(t);
    else
        rows_end(&rows);
}

int audit_main(int argc, char **argv) {
    struct options o = {0};
    const struct flag table[] = {OPTION_FLAGS(o), {0}};
    struct err err = {0};
    struct arena arena;
    ProtobufCMessage *message = NULL;
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    int rc = ask(&o, "/conclave/v1/audit", &conclave__admin__audit__descriptor, &arena, &message, &err);
    if (rc == 0) audit_print(&o, (const Conclave__Admin__Audit *)message, rest < argc ? argv[rest] : NULL);
    arena_done(&arena);
    return rc ? fail(&err) : 0;
}
