/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/flags.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/released_text.h"
#include "services/spec/spec_defaults.h"
#include "wire/resources_use.h"
#include "wire/utf8.h"

#define FOR_BOTH (FOR_SERVICE | FOR_JOB)
#define FOR_ALL  (FOR_BOTH | FOR_TASK | FOR_BATCH)

struct setting {
    struct compose_service *service;
    struct arena *arena;
    struct err *err;
};

static int one_set(const struct setting *s, const char *key, const char *value) {
    return compose_set(s->service, key, &value, value != NULL, s->arena, s->err);
}

/* ---- how flags become keys ---- */

static int last_set(const struct setting *s, const char *key, const struct flag_list *given) {
    return one_set(s, key, given->items[given->count - 1]);
}

/* A number alone means seconds, as it does for conclave run. */
static int seconds_set(const struct setting *s, const char *key, const struct flag_list *given) {
    const char *text = given->items[given->count - 1];
    char seconds[64];
    (void)snprintf(seconds, sizeof seconds, "%.60ss", text);
    return one_set(s, key, text[strspn(text, "0123456789")] ? text : seconds);
}

static int list_set(const struct setting *s, const char *key, const struct flag_list *given) {
    return compose_set(s->service, key, given->items, given->count, s->arena, s->err);
}

/* A name alone passes the caller's variable on. */
static int variables_set(const struct setting *s, const char *key, const struct flag_list *given) {
    int rc = 0;
    for (size_t i = 0; i < given->count && rc == 0; i++) {
        const char *item = given->items[i], *own = strchr(item, '=') ? NULL : getenv(item);
        char *pair = NULL;
        CHECK(!own || asprintf(&pair, "%s=%s", item, own) >= 0);
        rc = one_set(s, key, pair ? pair : item);
        free(pair);
    }
    return rc;
}

/* A port without a name gets the same one as a port that the command implies. */
static int ports_set(const struct setting *s, const char *key, const struct flag_list *given) {
    struct flag_list named = *given;
    char names[SPEC_PORTS_MAX][32];
    if (given->count > SPEC_PORTS_MAX)
        return err_set(s->err, ERR_INVALID, "too many ports (max %d per copy)", SPEC_PORTS_MAX);
    for (size_t i = 0; i < named.count; i++) {
        (void)snprintf(names[i], sizeof names[i], COMPOSE_PORT_NAME, i);
        if (!named.items[i] || !*named.items[i]) named.items[i] = names[i];
    }
    return list_set(s, key, &named);
}

static int restart_set(const struct setting *s, const char *key, const struct flag_list *given) {
    const char *text = given->items[given->count - 1];
    Conclave__Services__Restart *stored = s->service->spec->restart;
    if (stored) stored->has_implied = stored->implied = false;
    if (!*text) return one_set(s, key, s->service->spec->schedule ? "on-failure" : "any");
    return one_set(s, "restart", text);
}

/* A health check replaces one of another kind. */
static int health_set(const struct setting *s, const char *key, const struct flag_list *given) {
    int rc = one_set(s, "healthcheck.test", NULL);
    if (rc == 0) rc = one_set(s, "healthcheck.x-http", NULL);
    if (rc == 0) rc = one_set(s, "healthcheck.x-tcp", NULL);
    return rc ? rc : last_set(s, key, given);
}

static int any_set(const struct setting *s, const char *key, const struct flag_list *given) {
    int rc = 0;
    for (size_t i = 0; i < given->count && rc == 0; i++) {
        const char *item = given->items[i], *value = strchr(item, '=');
        if (!value) return err_set(s->err, ERR_INVALID, "invalid value '%.60s'; expected KEY=VALUE", item);
        key = arena_strndup(s->arena, item, (size_t)(value - item));
        CHECK(key);
        rc = one_set(s, key, value + 1);
        if (rc) (void)err_wrap(s->err, "%.60s", key);
    }
    return rc;
}

static int any_unset(const struct setting *s, const char *key, const struct flag_list *given) {
    int rc = 0;
    for (size_t i = 0; i < given->count && rc == 0; i++)
        rc = one_set(s, key = given->items[i], NULL);
    if (rc && isupper((unsigned char)*key))
        return err_set(s->err, ERR_INVALID, "unknown key %.60s; for an environment variable, use environment.%.60s",
                       key, key);
    return rc ? err_wrap(s->err, "%.60s", key) : 0;
}

/* They take effect in this order. */
static const struct row {
    const char *flag, *value;
    unsigned uses;
    int (*set)(const struct setting *s, const char *key, const struct flag_list *given);
    const char *key, *help;
} rows[] = {
    {"unset", "NAME", FOR_UPDATE, any_unset, "", "remove a Compose file key, such as healthcheck or environment.LANG"},
    {"image", "IMAGE", FOR_ALL, last_set, "image",
     "container image to run, such as debian:12; makes the command optional"},
    {"volume,v", "FROM:TO[:ro]", FOR_BOTH | FOR_TASK, list_set, "volumes",
     "mount a host path or a named volume; a named volume pins the copy to its machine"},
    {"count", "N", FOR_SERVICE, last_set, "deploy.replicas", "number of copies (default: 1)"},
    {"cron", "ENTRY", FOR_JOB, last_set, "x-schedule.cron",
     "cron schedule, such as '0 3 * * *' (default: run once, immediately)"},
    {"zone", "ZONE", FOR_JOB, last_set, "x-schedule.zone",
     "time zone for the schedule, such as Europe/Berlin (default: UTC)"},
    {"overlap", "skip|queue|replace", FOR_JOB, last_set, "x-schedule.overlap",
     "action to take if the previous run is still active (default: skip)"},
    {"timeout", "DURATION", FOR_JOB, seconds_set, "x-schedule.timeout",
     "kill a run that exceeds this duration (default: no limit)"},
    {"keep", "N", FOR_JOB, last_set, "x-schedule.keep", "number of runs to retain in the job history (default: 10)"},
    {"port,p", "[NAME]", FOR_SERVICE, ports_set, RESOURCES_PORTS_KEY,
     "allocate a port, such as http; the port number is available in $PORT"},
    {"restart", "[WHEN]", FOR_BOTH, restart_set, "deploy.restart_policy.condition",
     "restart policy: any, on-failure, on-failure:TIMES or none (default: any for services, none for jobs)"},
    {"env,e", "KEY=VALUE", FOR_ALL, variables_set, "environment", "set an environment variable; may be repeated"},
    {"label", "KEY=VALUE", FOR_BOTH | FOR_BATCH, list_set, "labels", "set a label; may be repeated"},
    {"user,u", "USER", FOR_ALL, last_set, "user", "user to run the command as (default: current user)"},
    {"workdir,w", "PATH", FOR_ALL, last_set, "working_dir", "working directory (default: a new empty directory)"},
    {"role", "ROLE", FOR_ALL, last_set, "x-role", "role to allocate resources from (default: *)"},
    {"constraint", "RULE", FOR_BOTH | FOR_BATCH, list_set, "deploy.placement.constraints",
     "placement constraint, such as 'node.attributes.rack != r9'; may be repeated"},
    {"max-per-machine", "N", FOR_SERVICE, last_set, "deploy.placement.max_replicas_per_node",
     "maximum number of copies per machine"},
    {"health-cmd", "LINE", FOR_SERVICE, health_set, "healthcheck.test", "command to run as a health check"},
    {"health-http", "PATH", FOR_SERVICE, health_set, "healthcheck.x-http",
     "HTTP path to request on $PORT as a health check"},
    {"health-interval", "DURATION", FOR_SERVICE, last_set, "healthcheck.interval", "time between health checks"},
    {"drain", "DURATION", FOR_SERVICE, last_set, "x-drain",
     "time to drain connections before stopping a copy (default: 10s)"},
    {"set", "KEY=VALUE", FOR_BOTH, any_set, "", "set any Compose file key, such as deploy.update_config.parallelism=2"},
    {"volume,v", "FROM:TO[:ro]", FOR_BATCH, list_set, "volumes", "mount a host path; may be repeated"},
    {"max-per-machine", "N", FOR_BATCH, last_set, "deploy.placement.max_replicas_per_node",
     "maximum number of tasks per machine"},
    {"grace", "DURATION", FOR_BATCH, seconds_set, "stop_grace_period",
     "time between SIGTERM and SIGKILL when stopping a task"},
    {"set", "KEY=VALUE", FOR_BATCH, any_set, "", "set any Compose file key, such as stop_signal=SIGUSR1"},
};
#define ROW_COUNT (sizeof rows / sizeof *rows)
_Static_assert(ROW_COUNT <= SERVICE_FLAGS_MAX, "each row needs a list of values");

void service_flags_add(struct service_flags *flags, unsigned uses, struct flag table[FLAGS_MAX]) {
    const struct flag common[] = {RESOURCES_FLAGS(flags->resources),
                                  {"replicas", FLAG_ABSENT, .help = "replicas are supported only for services"},
                                  {"memory", FLAG_ABSENT, .help = "use --mem instead"},
                                  {"entrypoint", FLAG_ABSENT, .help = "for a service, use --set entrypoint=PROGRAM"},
                                  {0}};
    size_t n = 0;
    while (table[n].name)
        n++;
    for (size_t i = 0; i < ROW_COUNT && n < FLAGS_MAX; i++)
        if (rows[i].uses & uses)
            table[n++] = (struct flag){rows[i].flag,    FLAG_LIST, &flags->values[i], 0,
                                       SPEC_PACKED_MAX, false,     rows[i].value,     rows[i].help};
    CHECK(n + sizeof common / sizeof *common <= FLAGS_MAX);
    memcpy(table + n, common, sizeof common);
}

const char *service_flags_first(const struct service_flags *flags) {
    for (size_t i = 0; i < ROW_COUNT; i++)
        if (flags->values[i].count) return rows[i].flag;
    return NULL;
}

const char *service_flags_last(const struct service_flags *flags, const char *flag) {
    for (size_t i = 0; i < ROW_COUNT; i++)
        if (flags->values[i].count && !strcmp(rows[i].flag, flag))
            return flags->values[i].items[flags->values[i].count - 1];
    return NULL;
}

const char *service_flags_foreign(const struct service_flags *flags) {
    bool image = service_flags_last(flags, "image");
    for (size_t i = 0; i < ROW_COUNT; i++) {
        bool takes = (rows[i].uses & FOR_TASK) && (image || strcmp(rows[i].key, "volumes") != 0);
        if (flags->values[i].count && !takes) return rows[i].flag;
    }
    return NULL;
}

struct flag_list service_flags_take(struct service_flags *flags, const char *flag) {
    struct flag_list taken = {.count = 0};
    for (size_t i = 0; i < ROW_COUNT; i++) {
        if (!flags->values[i].count || strcmp(rows[i].flag, flag) != 0) continue;
        taken = flags->values[i];
        flags->values[i].count = 0;
    }
    return taken;
}

/* ---- the command ---- */

/* Whether this is no command but what container engines are given: "docker.io/library/nginx", "nginx:1.25". */
static bool looks_like_image(const char *word) {
    size_t first = strcspn(word, "/");
    bool name = isalnum((unsigned char)*word) &&
                word[strspn(word, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-/:@")] == '\0';
    return name && (strchr(word, ':') || (word[first] == '/' && memchr(word, '.', first)));
}

/* The output of a plain command is a file, which no process has to collect. A shell empties a file that > opens. */
static void emptying_tell(const char *word) {
    for (const char *at = word; (at = strchr(at, '>')); at += strspn(at, ">")) {
        const char *target = at + 1 + strspn(at + 1, " ");
        if (strncmp(target, "/dev/stdout", 11) != 0 && strncmp(target, "/dev/stderr", 11) != 0) continue;
        fprintf(stderr, "conclave: note: >%.11s truncates the task's earlier output; to append, use >>%.11s\n", target,
                target);
        return;
    }
}

/* An agent may declare any name, so this is no error. */
static void resource_typos_report(const char *resources) {
    static const char *const typos[][2] = {RESOURCES_TYPOS};
    for (const char *at = resources; at && *at; at += strcspn(at, ";")) {
        at += strspn(at, "; ");
        for (size_t i = 0, len = strcspn(at, ":; "); i < sizeof typos / sizeof *typos; i++)
            if (strlen(typos[i][0]) == len && memcmp(at, typos[i][0], len) == 0)
                fprintf(stderr, "conclave: note: --resources: did you mean '%s' instead of '%s'?\n", typos[i][1],
                        typos[i][0]);
    }
}

int service_flags_check(const struct service_flags *flags, struct err *err) {
    if (!flags->word_count) return 0;
    const char *first = flags->words[0];
    for (size_t i = 0; i < flags->word_count; i++)
        if (!utf8_text_valid((const uint8_t *)flags->words[i], strlen(flags->words[i])))
            return err_set(err, ERR_INVALID, "the command is not valid UTF-8");
    if (!*first) return err_set(err, ERR_INVALID, "the command is empty");
    if (looks_like_image(first) && !service_flags_last(flags, "image"))
        return err_set(err, ERR_INVALID, "%.80s looks like an image name: pass it with --image", first);
    if (flags->word_count > 1 && flags->words[1][0] == '-' && *first != '/' && strpbrk(first, " \t\n"))
        return err_set(err, ERR_INVALID,
                       "shell command '%.60s' is followed by unexpected argument '%.40s': put flags before the command",
                       first, flags->words[1]);
    return 0;
}

/* ---- all of it ---- */

static int resources_set(const struct setting *s, const struct resources_asked *asked) {
    Conclave__Services__Spec *spec = s->service->spec;
    uint64_t count = 0;
    spec_memory_note(spec, resources_asked_memory(asked), true);
    int rc = resources_compose_flags(&spec->resources, asked, s->arena, &count, s->err);
    if (rc || !count) return rc;
    struct flag_list ports = {.count = count};
    for (size_t i = 0; i < spec->n_port_names && i < SPEC_PORTS_MAX; i++)
        ports.items[i] = spec->port_names[i];
    return ports_set(s, RESOURCES_PORTS_KEY, &ports);
}

static int flag_blame(const struct row *row, const char *why, struct err *err) {
    char text[sizeof err->text];
    (void)snprintf(text, sizeof text, "%s", why); /* it is a part of the error's text */
    return err_set(err, ERR_INVALID, "--%.*s: %s", (int)strcspn(row->flag, ","), row->flag, text);
}

int service_flags_set(const struct service_flags *flags, struct compose_service *service, struct arena *arena,
                      struct err *err) {
    const struct setting s = {service, arena, err};
    for (size_t i = 0; i < ROW_COUNT; i++)
        if (flags->values[i].count && rows[i].set(&s, rows[i].key, &flags->values[i]))
            return flag_blame(&rows[i], err->text, err);
    resource_typos_report(flags->resources.all);
    for (size_t i = 0; !service->spec->image && i < flags->word_count; i++)
        emptying_tell(flags->words[i]);
    return 0;
}

int service_flags_apply(const struct service_flags *flags, struct compose_service *service, struct arena *arena,
                        struct err *err) {
    const struct setting s = {service, arena, err};
    int rc = service_flags_check(flags, err);
    if (rc == 0 && service_flags_set(flags, service, arena, err)) return ERR_INVALID;
    if (rc == 0) rc = resources_set(&s, &flags->resources);
    if (rc == 0 && flags->word_count)
        rc = compose_set(service, "command", (const char *const *)flags->words, flags->word_count, arena, err);
    if (rc == 0) rc = compose_finish(service, arena, err);
    if (rc == 0) return 0;
    const struct key_error error = released_key_error(err->text);
    for (size_t i = 0; error.detail && i < ROW_COUNT; i++) {
        size_t len = strlen(rows[i].key);
        if (flags->values[i].count && !strncmp(error.key, rows[i].key, len) && error.key[len] == ':')
            return flag_blame(&rows[i], error.detail, err);
    }
    return err->code = ERR_INVALID;
}
