/* SPDX-License-Identifier: Apache-2.0
 * conclave import mesos shows what the set-up of a host of Mesos means in Conclave. With --write it puts the settings
 * into this host's file, and with --apply the keys, weights and users into the cluster. Both can be repeated. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/err_cause.h"
#include "base/settings.h"
#include "base/files/whole_file.h"
#include "cli/access/user_import.h"
#include "cli/client/api.h"
#include "cli/client/settings.h"
#include "cli/mesos/etc.h"
#include "cli/mesos/given.h"
#include "cli/mesos/report.h"
#include "wire/json_write.h"

#define LEADERLESS_MS 10000

struct import_flags { /* the flags */
    struct options o;
    const char *from, *only;
    struct flag_list without;
    bool write, apply, wider;
};

/* ---- reading ---- */

static int sources_read(const struct import_flags *w, int count, char **command, struct import *ret, struct err *err) {
    enum mesos_program program = count ? mesos_program_of(command[0]) : MESOS_PROGRAMS;
    if (count && program == MESOS_PROGRAMS)
        return err_set(err, ERR_INVALID, "expected mesos-master, mesos-agent or mesos-slave, got '%.60s'", command[0]);
    if (w->only && !words_have("master agent", w->only))
        return err_set(err, ERR_INVALID, "--only: must be master or agent, got '%.40s'", w->only);
    for (enum mesos_program p = MESOS_MASTER; p < MESOS_PROGRAMS; p++) {
        struct translation *t = &ret->programs[p];
        if ((count && p != program) || (w->only && strcmp(w->only, program_name(p)) != 0)) continue;
        if (count) given_environment(t, environ);
        if (count) given_words(t, count - 1, command + 1);
        ret->found[p] = count || etc_read(t);
        int rc = ret->found[p] ? given_judge(t, err) : 0;
        if (rc) return rc;
    }
    if (ret->found[MESOS_MASTER]) return users_derive(&ret->programs[MESOS_MASTER], &ret->users, err);
    if (ret->found[MESOS_AGENT]) return 0;
    return err_set(err, ERR_NOT_FOUND,
                   "no Mesos configuration found in %.80s/etc; pass the command line instead: conclave import mesos "
                   "mesos-master FLAG...",
                   w->from);
}

static bool is_left_out(const struct import_flags *w, const char *subject) {
    for (size_t i = 0; i < w->without.count; i++)
        if (!strcmp(subject + strspn(subject, "-"), w->without.items[i] + strspn(w->without.items[i], "-")))
            return true;
    return false;
}

/* Turns the refusals that --without names into notes. Returns the first other one, or NULL. */
static const struct remark *refusals_waive(const struct import_flags *w, struct import *import) {
    const struct remark *first = NULL;
    for (int p = 0; p < MESOS_PROGRAMS; p++) {
        struct translation *t = &import->programs[p];
        for (struct remark *r = t->remarks; import->found[p] && r < t->remarks + t->remark_count; r++) {
            if (r->verdict != REFUSED) continue;
            if (is_left_out(w, r->subject))
                *r = (struct remark){r->subject, NOTED, "skipped because of --without"};
            else if (!first)
                first = r;
        }
    }
    return first;
}

/* ---- this host ---- */

/* A host that has joined keeps what init or join have written, such as the directory with its data. */
static int section_merge(struct settings *file, const struct translation *t, struct err *err) {
    const char *section = program_name(t->program);
    for (size_t i = 0; i < t->settings.count; i++) {
        const struct pair *one = &t->settings.items[i];
        const char *old = settings_get(file, section, one->name, NULL);
        if (old && strcmp(old, one->value) != 0)
            return err_set(err, ERR_EXISTS,
                           "[%s] already sets %s to a different value; remove that line to use the Mesos value",
                           section, one->name);
        int rc = old ? 0 : settings_set(file, section, one->name, one->value, err);
        if (rc) return rc;
    }
    return 0;
}

static int settings_write(const struct import *import, struct err *err) {
    static struct settings file;
    const char *path = client_settings_path();
    struct stat st = {.st_mode = 0644};
    int rc = stat(path, &st) == 0 ? settings_read(path, &file, err) : 0;
    for (int p = 0; rc == 0 && p < MESOS_PROGRAMS; p++)
        if (import->found[p]) rc = section_merge(&file, &import->programs[p], err);
    if (rc) return err_wrap(err, "%.80s was not changed", path);
    rc = whole_file_write(path, st.st_mode & 0777, file.text, err);
    if (rc == 0) fprintf(stderr, "Saved the settings to %s. Next, run conclave init or conclave join.\n", path);
    return rc;
}

/* ---- the cluster ---- */

static int change_send(const struct options *o, const struct api_call *call, struct err *err) {
    struct leader_wait wait = {.limit_ms = LEADERLESS_MS, .repeatable = true};
    return api_ask(o, call, &(struct request){.timeout_ms = 10000, .follow = true, .wait = &wait}, NULL, err);
}

static int keys_apply(const struct options *o, const struct translation *master, struct err *err) {
    struct buf body;
    int rc = 0;
    buf_init(&body, 4096);
    for (size_t i = 0; rc == 0 && i < master->keys.count; i++) {
        struct json_writer w;
        buf_clear(&body);
        json_writer_init(&w, &body);
        json_begin_object(&w);
        member_u64(&w, master->keys.items[i].name, strtoull(master->keys.items[i].value, NULL, 10));
        json_end_object(&w);
        (void)buf_append_byte(&body, '\0');
        rc = change_send(o, API_JSON(update_config, (const char *)body.data, NULL), err);
    }
    for (size_t i = 0; rc == 0 && i < master->weights.count; i++) {
        Conclave__Roles__Terms terms = CONCLAVE__ROLES__TERMS__INIT, *roles = &terms;
        Conclave__Roles__Change change = CONCLAVE__ROLES__CHANGE__INIT;
        terms.role = (char *)master->weights.items[i].name;
        terms.has_weight = true;
        terms.weight = strtod(master->weights.items[i].value, NULL);
        change.roles = &roles;
        change.n_roles = 1;
        rc = change_send(o, API_BODY(update_roles, &change, NULL), err);
    }
    buf_done(&body);
    return rc;
}

static int users_apply(const struct options *o, const struct imported_users *users, struct err *err) {
    for (size_t i = 0; i < users->count; i++) {
        Mesos__V1__Credential credential = MESOS__V1__CREDENTIAL__INIT;
        credential.principal = (char *)users->items[i].name;
        credential.secret = (char *)users->items[i].secret;
        int rc = user_import_one(o, &credential, users->items[i].rights, err);
        if (rc == ERR_EXISTS && err->cause != ERR_CAUSE_TLS_NOT_CONFIGURED) /* that is a 409 too */
            fprintf(stderr, "conclave: note: skipping %s: %s\n", credential.principal, err->text);
        else if (rc)
            return rc;
    }
    return 0;
}

static int apply_check(const struct import_flags *w, const struct import *import, struct err *err) {
    if (!import->found[MESOS_MASTER])
        return err_set(err, ERR_NOT_FOUND,
                       "--apply requires the Mesos master's flags; run this command on a master's host");
    for (size_t i = 0; !w->wider && i < import->users.count; i++)
        if (import->users.items[i].wider.count)
            return err_set(err, ERR_FORBIDDEN,
                           "nothing was changed because %s would have more permissions than in Mesos. Review the lines "
                           "marked 'wider', then add --accept-wider",
                           import->users.items[i].name);
    return 0;
}

static int import_run(const struct import_flags *w, struct import *import, struct err *err) {
    const struct remark *refusal = refusals_waive(w, import);
    int rc = 0;
    if (w->o.output == OUTPUT_TABLE)
        report_print(import);
    else
        rc = report_print_json(import, err);
    (void)fflush(stdout);
    if (refusal)
        return err_set(err, ERR_FORBIDDEN,
                       "nothing was changed because %.60s was rejected; skip it with --without %.60s", refusal->subject,
                       refusal->subject + strspn(refusal->subject, "-"));
    if (rc == 0 && w->apply) rc = apply_check(w, import, err);
    if (rc == 0 && w->write) rc = settings_write(import, err);
    if (rc == 0 && w->apply) rc = keys_apply(&w->o, &import->programs[MESOS_MASTER], err);
    if (rc == 0 && w->apply) rc = users_apply(&w->o, &import->users, err);
    if (rc == 0 && !w->write && !w->apply)
        fprintf(stderr, "Nothing was changed. Use --write to save the host settings, and --apply to import "
                        "configuration keys, role weights and users into the cluster.\n");
    return rc;
}

CLI_COMMAND(
    "import", "mesos", import_mesos_main, "[COMMAND [ARG...]]",
    .help = "convert Mesos flags, credentials and ACLs to settings and users",
    .about = "Reads /etc/mesos* and /etc/default/mesos* by default. If you pass a mesos-master or mesos-agent command "
             "line\nas COMMAND, its flags and the MESOS_ environment variables are read instead. Nothing is changed "
             "unless you\npass --write or --apply. Exits with 1 if a flag is rejected. See FROM-MESOS.md.");
int import_mesos_main(int argc, char **argv) {
    static struct import import;
    struct import_flags w = {.from = ""};
    const struct flag table[] = {
        OPTION_FLAGS(w.o),
        {"from", FLAG_STRING, &w.from, 0, 2000, false, "DIR",
         "treat this directory as the host's root when reading files"},
        {"only", FLAG_STRING, &w.only, 0, 0, false, "PART",
         "limit the import to master or agent settings; Mesos packages install both"},
        {"without", FLAG_LIST, &w.without, 0, 0, false, "FLAG", "skip this rejected Mesos flag; may be repeated"},
        {"write", FLAG_BOOL, &w.write, .help = "add the settings to " SETTINGS_PATH},
        {"apply", FLAG_BOOL, &w.apply, .help = "apply the configuration keys, role weights and users to the cluster"},
        {"accept-wider", FLAG_BOOL, &w.wider,
         .help = "import users even if their permissions would exceed their Mesos ACLs"},
        {0}};
    struct err err = {0};
    struct arena arena;
    int rest, code;
    if (options_parse(table, &w.o, argc, argv, &rest, &code)) return code;
    arena_init(&arena, TRANSLATION_ARENA_BYTES);
    for (enum mesos_program p = MESOS_MASTER; p < MESOS_PROGRAMS; p++)
        import.programs[p] = (struct translation){.program = p, .arena = &arena, .root = w.from, .importing = true};
    int rc = sources_read(&w, argc - rest, argv + rest, &import, &err);
    if (rc == 0) rc = import_run(&w, &import, &err);
    arena_done(&arena);
    return rc ? fail(&err) : 0;
}
