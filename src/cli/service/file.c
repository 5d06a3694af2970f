/* SPDX-License-Identifier: Apache-2.0
 * conclave up and conclave down apply and remove the services of a Compose file. All services are checked, here and by
 * the masters, before the first one changes. From feature level 2 on, up then makes all its changes in one command. */
#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/check.h"
#include "cli/service/commands.h"
#include "cli/term/plain.h"
#include "cli/service/names.h"
#include "cli/service/put.h"
#include "cli/service/volume_notes.h"
#include "services/compose_variables.h"
#include "wire/names.h"

#define DEFAULTS_MAX 1024

struct project {
    struct service_client client;
    struct waiting waiting;
    const char *path, *source;
    bool take_over, pull;
    bool pulls[COMPOSE_FILE_SERVICES];
    bool differs;                           /* some service does */
    struct compose_file file, whole;        /* the services that are meant, and all of them */
    struct env_line defaults[DEFAULTS_MAX]; /* from the file .env */
    size_t default_count;
    ServiceView *before[COMPOSE_FILE_SERVICES];
    struct service_change changes[COMPOSE_FILE_SERVICES];
    uint64_t versions[COMPOSE_FILE_SERVICES];
    struct awaited awaited[COMPOSE_FILE_SERVICES];
};

/* ---- files and variables ---- */

/* A relative path begins in the directory of the Compose file. */
static int neighbour_append(void *arg, const char *path, struct buf *ret, struct err *err) {
    const struct project *p = arg;
    const char *slash = *path == '/' ? NULL : strrchr(p->path, '/');
    char whole[2 * PATH_MAX];
    (void)snprintf(whole, sizeof whole, "%.*s%s", slash ? (int)(slash + 1 - p->path) : 0, p->path, path);
    return service_file_append(whole, ret, err);
}

static const char *variable_get(void *arg, const char *name) {
    const struct project *p = arg;
    const char *value = getenv(name);
    for (size_t i = p->default_count; !value && i-- > 0;)
        if (!strcmp(p->defaults[i].key, name)) value = p->defaults[i].value;
    return value;
}

static int defaults_read(struct project *p, struct err *err) {
    struct buf text;
    buf_init(&text, COMPOSE_FILE_MAX);
    int rc = neighbour_append(p, ".env", &text, err);
    struct env_line line = {.rest = arena_strndup(&p->client.arena, (const char *)text.data, text.len)};
    CHECK(line.rest);
    buf_done(&text);
    if (rc) return rc == ERR_NOT_FOUND ? 0 : rc;
    while ((rc = variables_line_next(&line, err)) == 1) {
        if (p->default_count == DEFAULTS_MAX)
            return err_set(err, ERR_LIMIT, ".env has more than %d variables", DEFAULTS_MAX);
        p->defaults[p->default_count++] = line;
    }
    return rc ? err_wrap(err, ".env") : 0;
}

static void mistake_tell(void *arg, const char *text) {
    const struct project *p = arg;
    char line[400];
    (void)snprintf(line, sizeof line, "%.60s: %s", basename(p->path), text);
    text_plain(line);
    fprintf(stderr, "conclave: %s\n", line);
}

static bool is_path(const char *word) {
    return strpbrk(word, "./") || !strcmp(word, "-");
}

static int project_read(struct project *p, bool names_only) {
    const struct compose_host host = {p, variable_get, neighbour_append, mistake_tell};
    struct service_client *c = &p->client;
    struct buf text;
    if (!p->path) p->path = service_file_usual();
    if (!p->path) return err_set(&c->err, ERR_INVALID, "no file is named, and this directory has no compose.yaml");
    buf_init(&text, COMPOSE_FILE_MAX);
    int rc = service_file_append(p->path, &text, &c->err);
    if (rc == 0 && !names_only) rc = defaults_read(p, &c->err);
    if (rc == 0 && (names_only ? compose_file_names(text.data, text.len, &c->arena, &p->file, &c->err)
                               : compose_file_read(text.data, text.len, &host, &c->arena, &p->file, &c->err)))
        rc = err_wrap(&c->err, "%.60s", basename(p->path));
    buf_done(&text);
    p->source = service_file_source(c, p->path, &p->file);
    return rc;
}

/* ---- up ---- */

static void plan_json(const char *name, const char *action, const struct buf *changes) {
    struct buf quoted;
    buf_init(&quoted, CLIENT_ANSWER_MAX);
    CHECK(json_append_string(&quoted, changes->len ? (const char *)changes->data : "", changes->len) == 0);
    printf("{\"name\":\"%s\",\"action\":\"%s\",\"changes\":%.*s}\n", name, action, (int)quoted.len,
           (char *)quoted.data);
    buf_done(&quoted);
}

/* Has the masters check one service, and says what will happen to it. */
static int service_plan(struct project *p, size_t i, bool plan_only) {
    struct service_client *c = &p->client;
    struct compose_service *service = &p->file.services[i];
    struct buf changes;
    uint64_t version;
    int rc = service_look(c, service->name, &c->arena, &p->before[i]);
    if (rc == 0 && !p->take_over)
        rc = service_source_check(c, p->before[i], p->source,
                                  "names are shared by the whole cluster, so rename yours or give --take-over");
    if (rc) return rc;
    const ServiceRow *old = p->before[i] ? p->before[i]->services[0] : NULL;
    buf_init(&changes, COMPOSE_FILE_MAX);
    bool differs = service_compare(c, service, p->before[i], &changes);
    p->pulls[i] = p->pull && service_can_pull(p->before[i], service->spec->image);
    if (p->pulls[i]) (void)buf_printf(&changes, PULL_LINE, service->spec->image);
    differs |= p->pulls[i];
    p->differs |= differs;
    const char *action = !old ? "create" : differs ? "update" : old->stopped ? "start" : "unchanged";
    if (old && old->job != (service->spec->schedule != NULL))
        rc = err_set(&c->err, ERR_EXISTS, "it exists as a %s, and that cannot change; conclave down removes it",
                     old->job ? "job" : "service");
    else if (old && strcmp(old->role, service->role) != 0)
        rc =
            err_set(&c->err, ERR_EXISTS, "its role is %s, and that cannot change; conclave down removes it", old->role);
    else if (service->role && !role_valid(service->role)) /* masters of 0.1.0 do not check it in a dry run */
        rc = err_set(&c->err, ERR_EXISTS, "Role '%.100s' is not valid", service->role);
    else if (differs || !plan_only) /* who may only view can ask whether all is unchanged */
        rc = service_send(c,
                          &(struct service_change){CHANGE_PUT, p->before[i], service, p->source, .dry_run = true,
                                                   .checked = !differs, .pull = p->pulls[i]},
                          &version);
    if (rc == 0 && differs) rc = volumes_check_orphans(c, &p->whole, p->source, service);
    if (rc) {
        (void)err_wrap(&c->err, "%.60s: line %u: %s", basename(p->path), service->line, service->name);
        if (rc == ERR_INVALID) c->err.code = ERR_PARSE; /* the file is wrong, and not the command line */
    } else if (plan_only && c->o.output != OUTPUT_TABLE) {
        plan_json(service->name, action, &changes);
    } else {
        service_say(c, "%s: %s", service->name, action);
        if (old && !old->source && p->source)
            service_say(c, "  it was made without a file; %s takes it over", p->source);
        if (old || plan_only) service_say_lines(c, &changes);
    }
    buf_done(&changes);
    return rc;
}

/* Drops the services of the file that are not named. */
static int project_narrow(struct project *p, char **names, int count) {
    struct compose_service *all = p->file.services;
    size_t kept = 0;
    for (int n = 0; n < count; n++) {
        size_t i = 0;
        while (i < p->file.count && strcmp(all[i].name, names[n]) != 0)
            i++;
        if (i == p->file.count)
            return err_set(&p->client.err, ERR_NOT_FOUND, "%.100s has no service %.64s", p->path, names[n]);
        if (i < kept) continue;
        const struct compose_service named = all[i];
        all[i] = all[kept];
        all[kept++] = named;
    }
    p->file.count = kept;
    return 0;
}

/* The services may be too many together, although each has passed. */
static int project_check(struct project *p, bool plan_only, bool *ret_together) {
    for (size_t i = 0; i < p->file.count; i++) {
        if (service_plan(p, i, plan_only)) return p->client.err.code;
        p->changes[i] =
            (struct service_change){CHANGE_PUT,      p->before[i],    .put = &p->file.services[i], .source = p->source,
                                    .dry_run = true, .checked = true, .pull = p->pulls[i]};
    }
    if (p->file.count < 2 || (plan_only && !p->differs)) return 0;
    return service_send_all(&p->client, p->changes, p->file.count, p->versions, ret_together);
}

static int project_apply(struct project *p, bool together) {
    struct service_client *c = &p->client;
    for (size_t i = 0; i < p->file.count; i++)
        p->changes[i].dry_run = false;
    if (together) return service_send_all(c, p->changes, p->file.count, p->versions, &together);
    for (size_t i = 0; i < p->file.count; i++)
        if (service_send(c, &p->changes[i], &p->versions[i]))
            return err_wrap(&c->err, "stopped at %s, after %zu of %zu services", p->changes[i].put->name, i,
                            p->file.count);
    return 0;
}

static int project_up(struct project *p, char **names, int count, bool plan_only) {
    struct service_client *c = &p->client;
    int rc = project_read(p, false);
    p->whole = p->file;
    if (rc == 0 && count) rc = project_narrow(p, names, count);
    bool together = false;
    if (rc == 0 && project_check(p, plan_only, &together)) rc = err_wrap(&c->err, "nothing was changed");
    if (rc == 0 && !plan_only) rc = project_apply(p, together);
    if (rc || plan_only) return rc;
    for (size_t i = 0; i < p->file.count; i++)
        p->awaited[i] = (struct awaited){.name = p->file.services[i].name, .version = p->versions[i]};
    return service_wait(c, &p->waiting, p->awaited, p->file.count);
}

int up_main(int argc, char **argv) {
    static struct project p;
    bool plan_only = false;
    const struct flag table[] = {
        OPTION_FLAGS(p.client.o),
        WAITING_FLAGS(p.waiting),
        SHOW_VALUES_FLAG(p.client),
        {"take-over", FLAG_BOOL, &p.take_over, 0, 0, false, "", "also change services of another file"},
        {"pull", FLAG_BOOL, &p.pull, 0, 0, false, "", "look the tags of the images up anew, and update to new builds"},
        {"plan", FLAG_BOOL, &plan_only, 0, 0, false, "", "only show what would change"},
        {"dry-run", FLAG_ABSENT, .help = "the flag is called --plan"},
        {"file,f", FLAG_ABSENT, .help = "the file needs no flag: conclave up FILE"},
        {0}};
    int rest, code;
    if (service_client_begin(&p.client, table, argc, argv, &rest, &code)) return code;
    if (rest < argc && (is_path(argv[rest]) || !service_file_usual())) p.path = argv[rest++];
    return service_client_end(&p.client, project_up(&p, argv + rest, argc - rest, plan_only));
}

/* ---- down ---- */

/* Finds the services that are to go. Those of a file may be gone already, but one that is named must exist. */
static int down_find(struct project *p, char **names, size_t *count) {
    bool of_file = *count == 0 || (*count == 1 && is_path(names[0]));
    p->path = *count ? names[0] : NULL;
    int rc = of_file ? project_read(p, true) : 0;
    if (of_file) *count = p->file.count;
    if (*count > COMPOSE_FILE_SERVICES)
        return err_set(&p->client.err, ERR_INVALID, "give at most %d names at a time", COMPOSE_FILE_SERVICES);
    for (size_t i = 0; i < *count && rc == 0; i++) {
        const char *name = p->awaited[i].name = of_file ? p->file.services[i].name : names[i];
        rc = of_file ? service_look(&p->client, name, &p->client.arena, &p->before[i])
                     : service_need(&p->client, name, &p->before[i]);
        p->awaited[i].absent = !p->before[i];
        if (rc == 0) rc = service_source_check(&p->client, p->before[i], p->source, "name the services that you mean");
    }
    return rc;
}

int down_main(int argc, char **argv) {
    static struct project p;
    struct service_client *c = &p.client;
    const struct flag table[] = {OPTION_FLAGS(c->o), WAITING_FLAGS(p.waiting), {0}};
    uint64_t version;
    int rest, code;
    if (service_client_begin(c, table, argc, argv, &rest, &code)) return code;
    size_t count = (size_t)(argc - rest);
    int rc = down_find(&p, argv + rest, &count);
    for (size_t i = 0; i < count && count > 1 && rc == 0; i++)
        if (p.before[i])
            rc = service_send(c, &(struct service_change){CHANGE_REMOVE, .before = p.before[i], .dry_run = true},
                              &version);
    if (rc && count > 1) rc = err_wrap(&c->err, "nothing was removed");
    for (size_t i = 0; i < count && rc == 0; i++)
        if (p.before[i] && strcmp(p.before[i]->services[0]->status, "removing") != 0)
            rc = service_send(c, &(struct service_change){CHANGE_REMOVE, .before = p.before[i]}, &version);
    if (rc == 0) rc = service_wait(c, &p.waiting, p.awaited, count);
    for (size_t i = 0; i < count && rc == 0; i++)
        if (p.before[i] && service_wanted(p.before[i]).spec->n_volumes) volumes_tell_kept(c, p.awaited[i].name);
    return service_client_end(c, rc);
}
