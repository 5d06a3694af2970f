/* SPDX-License-Identifier: Apache-2.0 */
#include "services/spec/spec.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/hash.h"
#include "base/lease.h"
#include "base/number.h"
#include "services/spec/authority.h"
#include "services/spec/proxy_labels.h"
#include "services/spec/spec_app.h"
#include "services/spec/spec_failover.h"
#include "services/spec/spec_networks.h"
#include "services/spec/spec_one_off.h"
#include "services/spec/spec_order.h"
#include "services/spec/spec_paths.h"
#include "services/spec/spec_replicas.h"
#include "services/spec/spec_rules.h"
#include "services/spec/spec_sockets.h"
#include "services/spec/spec_storage.h"
#include "services/spec/spec_subpaths.h"
#include "wire/container_request.h"
#include "wire/container_values.h"
#include "wire/health_check.h"
#include "wire/task_labels.h"

#define LOWER_DIGITS     "abcdefghijklmnopqrstuvwxyz0123456789"
#define DOCKER_CHECK_MS  30000 /* the interval and the timeout of a health check */
#define NETWORK_DRAIN_MS 3000  /* All machines of a network hear within a second that a copy leaves. */

/* Reads one key after the other. The first fault is kept, so that nobody has to test in between. */
struct reading {
    struct err *err;
    int rc;
    const char *section; /* what stands before the keys that are being read */
};

static void require(struct reading *r, bool holds, const char *key, const char *rule) {
    if (!holds && r->rc == 0) r->rc = err_set(r->err, ERR_INVALID, "%s%s: %s", r->section, key, rule);
}

#define OR_DEFAULT(message, field, usual) ((message)->has_##field ? (message)->field : (usual))

static uint64_t time_read(struct reading *r, const char *key, uint64_t ms, uint64_t least_ms) {
    if ((ms < least_ms || ms > SPEC_TIME_MAX_MS) && r->rc == 0)
        r->rc = err_set(r->err, ERR_INVALID, "%s%s: must be between %" PRIu64 "ms and 24h", r->section, key, least_ms);
    return ms;
}

/* Returns the place of a word in a list such as "skip, queue, replace". */
static unsigned choice_read(struct reading *r, const char *key, const char *word, const char *list, unsigned usual) {
    if (!word) return usual;
    const char *at = list;
    for (unsigned place = 0; *at; place++) {
        size_t len = strcspn(at, ",");
        if (len == strlen(word) && !memcmp(at, word, len)) return place;
        at += len + strspn(at + len, ", ");
    }
    if (r->rc == 0) r->rc = err_set(r->err, ERR_INVALID, "%s%s: '%.40s' is not one of %s", r->section, key, word, list);
    return usual;
}

int service_name_check(const char *name, struct err *err) {
    size_t len = 0; /* strspn would first make a table of these characters, for each of many names */
    while ((name[len] >= 'a' && name[len] <= 'z') || (name[len] >= '0' && name[len] <= '9') || name[len] == '-')
        len++;
    if (len > 0 && len <= SERVICE_NAME_MAX && !name[len] && name[0] != '-' && name[len - 1] != '-') return 0;
    return err_set(err, ERR_INVALID,
                   "a service name must be a valid DNS label of 1 to %d lowercase letters, digits and hyphens, with no "
                   "hyphen at either end, such as my-app",
                   SERVICE_NAME_MAX);
}

/* ---- the sections ---- */

static void pairs_read(struct reading *r, const char *key, Conclave__Services__Pair *const *pairs, size_t count) {
    require(r, count <= SPEC_LIST_MAX, key, "has more than 256 entries");
    for (size_t i = 0; i < count && r->rc == 0; i++) {
        require(r, *pairs[i]->key && !strchr(pairs[i]->key, '='), key, "a name is empty or contains '='");
        require(r, strncmp(pairs[i]->key, LABEL_PREFIX, strlen(LABEL_PREFIX)) != 0, key,
                "names that begin with '" LABEL_PREFIX "' are reserved");
    }
}

static void ports_read(struct reading *r, const Conclave__Services__Spec *spec) {
    require(r, spec->n_port_names <= SPEC_PORTS_MAX, RESOURCES_PORTS_KEY, "a copy can have at most 16 ports");
    for (size_t i = 0; i < spec->n_port_names && r->rc == 0; i++) {
        const char *name = spec_port(spec, i).name;
        size_t len = strspn(name, LOWER_DIGITS "-");
        const char *rest = name + len;
        bool plain = !*rest || !strcmp(rest, "/tcp") || !strcmp(rest, "/udp");
        require(r, len > 0 && len < SERVICE_NAME_MAX && (plain || (spec->app && spec_port(spec, i).both)),
                RESOURCES_PORTS_KEY,
                "a port must be a number or a lowercase name, such as 8080, http, 53/udp or 8080:80");
        for (size_t before = 0; before < i; before++)
            require(r, strcmp(spec->port_names[before], spec->port_names[i]) != 0, RESOURCES_PORTS_KEY,
                    "a port is listed twice");
    }
}

static void process_read(struct reading *r, const Conclave__Services__Spec *spec, struct policy *ret) {
    bool line = spec->command && spec->command[strspn(spec->command, " \t\n")],
         program = spec->n_arguments > 0 && *spec->arguments[0];
    require(r, line || program || (spec->image && !spec->command && !spec->n_arguments), "command",
            "is missing: specify the command to run");
    require(r, !spec->command || spec->n_arguments == 0, "command", "must be either a string or a list, not both");
    require(r, spec->n_arguments <= SPEC_LIST_MAX, "command", "has more than 256 arguments");
    require(r, spec->n_entrypoint <= SPEC_LIST_MAX, "entrypoint", "has more than 256 arguments");
    pairs_read(r, "environment", spec->environment, spec->n_environment);
    pairs_read(r, "labels", spec->labels, spec->n_labels);
    pairs_read(r, "deploy.labels", spec->deploy_labels, spec->n_deploy_labels);
    require(r,
            !spec->user || spec_user_of_image(spec) ||
                (*spec->user && strlen(spec->user) < 256 && !strchr(spec->user, ':')),
            "user", "must be the name of a user on the agents, without a group");
    require(r, !spec->working_dir || label_working_dir_valid(spec->working_dir), "working_dir",
            "must be an absolute path");
    require(r, !spec->stop_scope || label_scope(spec->stop_scope), "x-stop-scope", "must be 'first' or 'all'");
    require(r, !spec->stop_signal || signal_number(spec->stop_signal) > 0, "stop_signal", SIGNAL_RULE);
    ports_read(r, spec);
    require(r, spec->n_fetch <= SPEC_FETCH_MAX, "x-fetch", "has more than 64 files");
    require(r, spec->n_parameters <= SPEC_LIST_MAX, "x-options", "has more than 256 entries");
    require(r, !spec->n_parameters || spec->image, "x-options", "requires an image");
    for (size_t i = 0; i < spec->n_parameters; i++)
        require(r, strchr(spec->parameters[i], '='), "x-options",
                "each entry must be KEY=VALUE, such as ulimit=nofile=4096");
    if (r->rc == 0) r->rc = spec_app_check(spec, r->err);
    if (r->rc == 0) r->rc = spec_networks_check(spec, r->err);
    if (r->rc == 0) r->rc = spec_container_check(spec, r->err);
    ret->stop_grace_ms = time_read(r, "stop_grace_period", OR_DEFAULT(spec, stop_grace_ms, 10000), 0);
    uint64_t drain_ms = spec->n_port_names ? 10000 : spec->n_networks && !spec->schedule ? NETWORK_DRAIN_MS : 0;
    ret->drain_ms = time_read(r, "x-drain", OR_DEFAULT(spec, drain_ms, drain_ms), 0);
    ret->sticky = r->rc == 0 && spec_is_sticky(spec);
}

static bool path_valid(const char *path) {
    for (const char *at = path; *at; at++)
        if ((unsigned char)*at <= ' ' || (unsigned char)*at > '~') return false;
    return *path == '/' && strlen(path) <= HEALTH_CHECK_PATH_MAX;
}

static uint32_t status_number(const char *text) {
    uint64_t status = 0;
    return number_parse(text, strlen(text), 999, &status) && status >= 100 ? (uint32_t)status : 0;
}

bool spec_status_passes(const Conclave__Services__Health *check, uint32_t status) {
    for (size_t i = 0; i < check->n_statuses; i++)
        if (status_number(check->statuses[i]) == status) return true;
    return check->n_statuses == 0 && status >= 200 && status < 400;
}

Conclave__Services__Health spec_also_checked(const Conclave__Services__Health *check, size_t i) {
    const Conclave__Services__Probe *from = check->also[i];
    Conclave__Services__Health ret = CONCLAVE__SERVICES__HEALTH__INIT;
    ret.http = from->http;
    ret.has_tcp = ret.tcp = !from->http;
    ret.has_https = ret.https = from->https;
    ret.has_port_index = from->has_port_index, ret.port_index = from->port_index;
    ret.has_port = from->has_port, ret.port = from->port;
    return ret;
}

/* Reads what a check asks. */
static void probe_read(struct reading *r, const Conclave__Services__Spec *spec, const Conclave__Services__Health *h,
                       const char *key) {
    bool tcp = h->has_tcp && h->tcp;
    require(r, (h->command != NULL) + (h->n_arguments > 0) + (h->http != NULL) + tcp + (h->of_image != 0) == 1, key,
            "needs exactly one check: a command, an HTTP path or a TCP connection");
    require(r, !(h->http || tcp) || h->has_port || spec->n_port_names > 0 || spec_first_inside_port(spec), key,
            "checks the first port, but the service has no ports");
    require(r, !h->http || path_valid(h->http), key, "the path must begin with '/' and contain no spaces");
    require(r, !h->has_port_index || (h->port_index < spec->n_port_names && !h->has_port), key,
            "x-port-index must be the zero-based index of a service port and cannot be combined with x-port");
    require(r, !h->has_port || (h->port > 0 && h->port <= UINT16_MAX), key, "x-port must be between 1 and 65535");
    require(r, !h->https || h->http, key, "x-https requires x-http");
    require(r, !h->n_statuses || (h->http && h == spec->readiness), key,
            "status codes can only be set for x-readiness with x-http");
    for (size_t i = 0; i < h->n_statuses; i++)
        require(r, status_number(h->statuses[i]), key, "a status must be between 100 and 999");
}

/* Agents run these as the `check` of a task, of which there is one. */
static void check_read(struct reading *r, const Conclave__Services__Spec *spec, const Conclave__Services__Health *h,
                       const char *key) {
    r->section = "";
    if (!h) return;
    probe_read(r, spec, h, key);
    require(r, h == spec->readiness || !spec->readiness, key, "cannot be combined with a readiness check");
    require(r, !h->https && !h->n_also, key, "only health checks can use HTTPS or check additional ports");
    require(r, !h->has_of_image && !h->has_retries && !h->has_start_period_ms && !h->has_start_interval_ms, key,
            "only supports an interval and a timeout");
    require(r, (!h->command || *h->command) && (h->n_arguments == 0 || *h->arguments[0]), key,
            "the test command is empty");
    require(r, h->n_arguments <= SPEC_LIST_MAX, key, "the test command has more than 256 arguments");
    if (h->has_interval_ms) (void)time_read(r, key, h->interval_ms, HEALTH_CHECK_PAUSE_LEAST);
    if (h->has_timeout_ms) (void)time_read(r, key, h->timeout_ms, 1);
}

static void health_read(struct reading *r, const Conclave__Services__Spec *spec, struct policy *ret) {
    const Conclave__Services__Health *h = spec->health;
    if (!h) return;
    probe_read(r, spec, h, "healthcheck");
    require(r, h->n_also <= HEALTH_ALSO_MAX, "healthcheck.x-also", "has more than 7 entries");
    require(r, !h->n_also || !h->of_image, "healthcheck.x-also", "cannot be combined with the image's health check");
    for (size_t i = 0; i < h->n_also; i++) {
        const Conclave__Services__Health other = spec_also_checked(h, i);
        probe_read(r, spec, &other, "healthcheck.x-also");
    }
    r->section = "healthcheck.";
    require(r, (!h->command || *h->command) && (h->n_arguments == 0 || *h->arguments[0]), "test", "is empty");
    require(r, h->n_arguments <= SPEC_LIST_MAX, "test", "has more than 256 arguments");
    require(r, !h->of_image || spec->image, "test", "is required when there is no image to provide a default");
    uint64_t usual_ms = spec->stack ? DOCKER_CHECK_MS : 5000;
    ret->health.interval_ms = time_read(r, "interval", OR_DEFAULT(h, interval_ms, usual_ms), HEALTH_CHECK_PAUSE_LEAST);
    ret->health.timeout_ms = time_read(r, "timeout", OR_DEFAULT(h, timeout_ms, usual_ms), 1);
    ret->health.start_period_ms =
        time_read(r, "start_period", OR_DEFAULT(h, start_period_ms, spec->stack ? 0 : 10000), 0);
    if (h->has_start_interval_ms) (void)time_read(r, "start_interval", h->start_interval_ms, HEALTH_CHECK_PAUSE_LEAST);
    ret->health.retries = OR_DEFAULT(h, retries, 3);
    require(r, ret->health.retries > 0, "retries", "must be at least 1");
}

static void restart_read(struct reading *r, const Conclave__Services__Spec *spec, struct policy *ret) {
    static const Conclave__Services__Restart unset = CONCLAVE__SERVICES__RESTART__INIT;
    const Conclave__Services__Restart *from = spec->restart ? spec->restart : &unset;
    r->section = "deploy.restart_policy.";
    /* Compose never restarts by default, and Swarm always. In a stack a copy may finish, but it outlives a failure. */
    unsigned usual = spec->schedule                                   ? RESTART_NONE
                     : spec->stack && !spec->restart && !spec->global ? RESTART_ON_FAILURE
                                                                      : RESTART_ANY;
    ret->restart.condition =
        (enum restart_condition)choice_read(r, "condition", from->condition, "any, on-failure, none", usual);
    require(r, !spec->schedule || ret->restart.condition != RESTART_ANY, "condition",
            "a job cannot restart after it succeeds: use on-failure or none");
    ret->restart.delay_ms = time_read(r, "delay", OR_DEFAULT(from, delay_ms, 1000), 100);
    ret->restart.window_ms = time_read(r, "window", OR_DEFAULT(from, window_ms, 600000), 1000);
    ret->restart.max_attempts = OR_DEFAULT(from, max_attempts, 0);
    ret->restart.growth_percent = OR_DEFAULT(from, growth_percent, 200);
    require(r, ret->restart.growth_percent >= 100, "x-growth-percent", "must be at least 100");
    ret->restart.max_delay_ms = time_read(r, "x-max-delay", OR_DEFAULT(from, max_delay_ms, SPEC_RESTART_DELAY_MS), 0);
    ret->restart.unreachable_ms = time_read(r, "x-unreachable-delay", OR_DEFAULT(from, unreachable_ms, 0), 0);
    if (from->unreachable_kept) ret->restart.unreachable_ms = UINT64_MAX;
    ret->restart.unreachable_after_ms =
        from->has_unreachable_after_ms ? time_read(r, "x-unreachable-after", from->unreachable_after_ms, 5000) : 0;
    require(r, !from->has_unreachable_after_ms || !ret->restart.unreachable_ms, "x-unreachable-after",
            "cannot be combined with x-unreachable-delay or x-unreachable-kept: remove one of them");
}

/* `usual` has the values of the keys that are not set. */
static struct rollout rollout_read(struct reading *r, const Conclave__Services__Rollout *from, struct rollout usual,
                                   const char *actions) {
    struct rollout ret = usual;
    if (!from) return ret;
    if (from->has_parallelism) ret.parallelism = from->parallelism ? from->parallelism : SERVICE_COUNT_MAX;
    ret.stop_first = choice_read(r, "order", from->order, "start-first, stop-first", usual.stop_first) == 1;
    if (from->order) ret.overlaps = !ret.stop_first;
    unsigned action = choice_read(r, "failure_action", from->failure_action, actions, 1);
    ret.pauses = action == 0;
    ret.retries = action == 2;
    if (from->has_parallelism || from->order) ret.by_share = false;
    if (from->has_min_healthy_percent || from->has_max_over_percent) {
        require(r, !from->has_parallelism && !from->order, "x-min-healthy-percent",
                "cannot be combined with parallelism or order; remove those keys");
        ret.by_share = true;
        ret.min_healthy_percent = OR_DEFAULT(from, min_healthy_percent, 100);
        ret.max_over_percent = OR_DEFAULT(from, max_over_percent, 0);
        require(r, ret.min_healthy_percent <= 100, "x-min-healthy-percent", "must be at most 100");
        require(r, ret.max_over_percent <= 100, "x-max-over-percent", "must be at most 100");
    }
    ret.monitor_ms = time_read(r, "monitor", OR_DEFAULT(from, monitor_ms, usual.monitor_ms), 0);
    ret.delay_ms = time_read(r, "delay", OR_DEFAULT(from, delay_ms, usual.delay_ms), 0);
    if (from->has_deadline_ms) ret.deadline_ms = time_read(r, "x-deadline", from->deadline_ms, 1000);
    return ret;
}

static void deploy_read(struct reading *r, const Conclave__Services__Spec *spec, struct policy *ret) {
    struct constraint constraint;
    const struct rollout usual = {.parallelism = 1,
                                  .stop_first = spec->global,
                                  .monitor_ms = 5000,
                                  .deadline_ms = (spec->image ? 600000 : 60000) + ret->health.start_period_ms +
                                                 ret->health.interval_ms};
    r->section = "deploy.update_config.";
    ret->update = rollout_read(r, spec->update, usual, "pause, rollback, retry");
    r->section = "deploy.rollback_config.";
    ret->rollback = rollout_read(r, spec->rollback, ret->update, "pause");
    r->section = "deploy.placement.";
    /* A volume is one directory on a machine, so copies that each have their own cannot share a machine. */
    ret->max_per_machine = spec->global || spec->n_per_copy ? 1 : spec->max_per_machine;
    require(r, spec->n_constraints <= SPEC_CONSTRAINTS_MAX, "constraints", "has more than 16 entries");
    for (size_t i = 0; i < spec->n_constraints && r->rc == 0; i++) {
        struct err cause;
        if (constraint_read(spec->constraints[i], &constraint, &cause))
            require(r, false, "constraints", cause.text);
        else
            ret->roams |=
                constraint.subject == CONSTRAINT_ATTRIBUTE ? !strcmp(constraint.key, "region") : constraint.equal;
    }
    require(r, spec->n_rules <= SPEC_RULES_MAX, "x-rules", "has more than 8 entries");
    for (size_t i = 0; i < spec->n_rules && r->rc == 0; i++) {
        struct placement_rule rule = {0};
        struct err cause;
        if (placement_rule_read(spec->rules[i], &rule, &cause)) require(r, false, "x-rules", cause.text);
        ret->roams |= !strcmp(rule.of.key, "region");
        ret->counts |= placement_rule_counts(&rule);
    }
}

/* It overrides the order of updates, even one that is written out. */
static void exclusive_read(struct reading *r, const Conclave__Services__Spec *spec, struct policy *ret) {
    r->section = "";
    uint64_t lease_ms = OR_DEFAULT(spec, lease_ms, LEASE_USUAL_MS);
    require(r, !spec->has_lease_ms || spec->has_exclusive, "x-exclusive-lease", "requires x-exclusive: true");
    require(r, lease_ms >= LEASE_LEAST_MS && lease_ms <= LEASE_MOST_MS, "x-exclusive-lease",
            "must be between 2s and 1m");
    if (!spec->exclusive) return;
    ret->lease_ms = lease_ms;
    ret->update.stop_first = ret->rollback.stop_first = true;
    ret->update.overlaps = ret->rollback.overlaps = false;
}

void spec_exclusive_settle(Conclave__Services__Spec *spec, const Conclave__Services__Spec *stored) {
    if (!spec->has_exclusive && stored) {
        spec->exclusive = stored->exclusive;
        spec->has_lease_ms = stored->has_lease_ms;
        spec->lease_ms = stored->lease_ms;
    }
    spec->has_exclusive = spec->exclusive;
    if (!spec->exclusive) spec->has_lease_ms = false, spec->lease_ms = 0;
}

static void schedule_read(struct reading *r, const Conclave__Services__Schedule *from, struct policy *ret) {
    if (!from) return;
    r->section = "x-schedule.";
    ret->overlap = (enum overlap)choice_read(r, "overlap", from->overlap, "skip, queue, replace",
                                             from->awaited ? OVERLAP_QUEUE : OVERLAP_SKIP);
    if (from->has_timeout_ms) (void)time_read(r, "timeout", from->timeout_ms, 1);
    ret->keep = OR_DEFAULT(from, keep, 10);
    require(r, ret->keep >= 1 && ret->keep <= SPEC_KEEP_MAX, "keep", "must be between 1 and 1000");
}

static void need_read(struct reading *r, const Conclave__Services__Spec *spec, struct policy *ret) {
    struct err cause;
    r->section = "deploy.";
    size_t ports = spec_has_local_ports(spec) ? 0 : spec->n_port_names;
    if (resources_need_of(spec->resources, ports, &ret->need, &cause)) require(r, false, "resources", cause.text);
    require(r, !resources_empty(&ret->need.amounts), "resources", "a copy must reserve at least one resource");
    for (size_t i = 0; r->rc == 0 && i < ports; i++)
        if (spec_port(spec, i).host && resources_need_fix_port(&ret->need, spec_port(spec, i).host, &cause))
            require(r, false, "resources", cause.text);
    if (resources_compose_limits(spec->cpu_limit, spec->memory_limit, &ret->need.amounts, ret->limits, &cause))
        require(r, false, "resources.limits", cause.text);
    if (spec->stack || (spec->image && spec->memory_unstated)) resources_compose_unlimit(ret->limits);
}

/* ---- volumes ---- */

struct name {
    const char *text;
    uint32_t len, hash;
};

struct name_list { /* so short that to pass over its hashes is the quickest search */
    size_t count;
    struct name items[CONTAINER_LIST_MAX];
};

static struct name name_of(const char *text, size_t len) {
    return (struct name){text, (uint32_t)len, (uint32_t)hash64_of(text, len)};
}

static void name_append(struct name_list *list, struct name name) {
    CHECK(list->count < CONTAINER_LIST_MAX);
    list->items[list->count++] = name;
}

static void names_list(char *const *texts, size_t count, struct name_list *ret) {
    ret->count = 0;
    for (size_t i = 0; i < count; i++)
        name_append(ret, name_of(texts[i], strlen(texts[i])));
}

/* Returns list->count if the list lacks it. */
static size_t name_place(const struct name_list *list, struct name name) {
    size_t i = 0;
    while (i < list->count && (list->items[i].hash != name.hash || list->items[i].len != name.len ||
                               memcmp(list->items[i].text, name.text, name.len) != 0))
        i++;
    return i;
}

static bool names_volume(const char *volume, const char *name) {
    size_t len = strlen(name);
    return *volume != '/' && strncmp(volume, name, len) == 0 && volume[len] == ':';
}

/* Whether one of the names is what stands before a colon of the volume. */
static bool is_among(const struct name_list *names, const char *volume) {
    for (const char *colon = volume; names->count && (colon = strchr(colon, ':')); colon++)
        if (name_place(names, name_of(volume, (size_t)(colon - volume))) < names->count) return true;
    return false;
}

static void volume_names_read(struct reading *r, const Conclave__Services__Spec *spec, const char *key,
                              char *const *names, size_t count) {
    struct name_list sources;
    r->section = "";
    require(r, count <= spec->n_volumes, key, "lists more volumes than the service mounts");
    sources.count = 0;
    for (size_t k = 0; r->rc == 0 && count && k < spec->n_volumes; k++)
        if (*spec->volumes[k] != '/') name_append(&sources, name_of(spec->volumes[k], strcspn(spec->volumes[k], ":")));
    for (size_t i = 0; r->rc == 0 && i < count; i++) {
        bool mounted = name_place(&sources, name_of(names[i], strlen(names[i]))) < sources.count;
        for (size_t k = 0; !mounted && k < spec->n_volumes; k++) /* a name may also go on to the path */
            mounted = names_volume(spec->volumes[k], names[i]);
        require(r, mounted, key, "can only list volumes that the service mounts");
    }
}

int stack_name_check(const char *name, struct err *err) {
    size_t len = strlen(name);
    if (len <= STACK_NAME_MAX && strspn(name, LOWER_DIGITS) > 0 && strspn(name, LOWER_DIGITS "_-") == len) return 0;
    return err_set(
        err, ERR_INVALID,
        "a stack name must consist of 1 to %d lowercase letters, digits, '-' and '_', and start with a letter or digit",
        STACK_NAME_MAX);
}

static void stack_keys_check(struct reading *r, const Conclave__Services__Spec *spec) {
    struct err cause;
    r->section = "";
    if (!spec->stack) {
        bool any = spec->stack_service || spec->n_options || spec->has_global || spec->n_per_copy || spec->n_no_copy ||
                   spec->n_deploy_labels || spec->n_beside || spec->n_shared_paths || spec->n_existing_paths ||
                   (spec->health && (spec->health->has_of_image || spec->health->has_start_interval_ms));
        require(r, !any, "x-stack", "is required, because the service uses keys that are only supported in stacks");
        return;
    }
    if (stack_name_check(spec->stack, &cause)) require(r, false, "x-stack", cause.text);
    require(r, spec->stack_service && stack_key_valid(spec->stack_service), "x-stack-service",
            "must be the service name from the stack file and contain only letters, digits and ._-");
    require(r, spec->n_options <= SPEC_LIST_MAX, "x-stack", "the container has more than 256 options");
    require(r, !spec->global || !spec->schedule, "deploy.mode", "a job cannot be global");
    require(r, spec->n_beside <= SPEC_LIST_MAX, "x-beside", "has more than 256 names");
    volume_names_read(r, spec, "x-per-copy", spec->per_copy, spec->n_per_copy);
    volume_names_read(r, spec, "x-nocopy", spec->no_copy, spec->n_no_copy);
}

static void proxy_key_check(struct reading *r, const Conclave__Services__Spec *spec) {
    if (!spec->proxy) return;
    require(r, spec_is_cluster_proxy(spec), "x-proxy", "requires the stack " PROXY_STACK " and x-all-networks: true");
    require(r, spec_proxy_delivery(spec) != PROXY_POLLS, "x-proxy", "must be routes or certificates");
    require(r, spec->image && spec->n_networks && !spec->schedule, "x-proxy",
            "requires a service that runs an image on a stack network");
}

bool stack_key_valid(const char *key) {
    size_t len = strlen(key);
    return len > 0 && len <= STACK_KEY_MAX && strspn(key, LOWER_DIGITS "ABCDEFGHIJKLMNOPQRSTUVWXYZ._-") == len;
}

/* Each volume is SOURCE:/PATH[:MODE], and they are at most CONTAINER_LIST_MAX, as spec_container_check has seen. */
static void mounts_read(const Conclave__Services__Spec *spec, struct policy *ret) {
    struct name_list caches, per_copy, mounts;
    names_list(spec->caches, spec->n_caches, &caches);
    names_list(spec->per_copy, spec->n_per_copy, &per_copy);
    mounts.count = 0;
    for (size_t i = 0; i < spec->n_volumes; i++) {
        const char *volume = spec->volumes[i];
        const struct name name = name_of(volume, strcspn(volume, ":"));
        if (*volume == '/' || is_among(&caches, volume) || spec_storage(spec, volume)) continue;
        if (!ret->mounts) ret->mounts = calloc(spec->n_volumes, sizeof *ret->mounts);
        CHECK(ret->mounts);
        struct spec_mount *mount = &ret->mounts[name_place(&mounts, name)];
        if (!mount->name) {
            mount->name = calloc(1, name.len + 1);
            CHECK(mount->name);
            memcpy(mount->name, volume, name.len);
            name_append(&mounts, name);
            ret->mount_count++;
        }
        mount->shared = spec->stack && !spec->global && !is_among(&per_copy, volume);
        mount->writes |= strcmp(strrchr(volume, ':'), ":ro") != 0;
        ret->writes |= mount->writes;
    }
}

/* The checksum, which is FNV-1a, tells /a/b from /a-b, and long names from each other. */
void spec_anonymous_volume(const char *stack, const char *key, const char *path, size_t path_len,
                           char ret[VOLUME_NAME_MAX + 1]) {
    uint32_t sum = 2166136261u;
    for (size_t i = 0, key_len = strlen(key); i < key_len + path_len; i++)
        sum = (sum ^ (uint8_t)(i < key_len ? key[i] : path[i - key_len])) * 16777619u;
    (void)snprintf(ret, VOLUME_NAME_MAX + 1, "%.63s_%.60s_%.*s_%08" PRIx32, stack, key,
                   (int)(path_len < 60 ? path_len : 60) - 1, path + 1, sum);
    for (char *at = ret; *at; at++)
        if (!strchr(LOWER_DIGITS "ABCDEFGHIJKLMNOPQRSTUVWXYZ._", *at)) *at = '-';
}

bool spec_image_volumes_valid(const char *paths) {
    size_t count = 0;
    for (const char *at = paths; *at; at += strcspn(at, ":"), at += *at == ':')
        if (*at != '/' || strcspn(at, ":") < 2 || ++count > IMAGE_VOLUMES_MAX) return false;
    return strlen(paths) < IMAGE_VOLUMES_BYTES;
}

void policy_image_volumes_add(struct policy *policy, const Conclave__Services__Spec *spec, const char *paths) {
    char name[VOLUME_NAME_MAX + 1];
    for (const char *at = paths; *at; at += strcspn(at, ":"), at += *at == ':') {
        spec_anonymous_volume(spec->stack, spec->stack_service, at, strcspn(at, ":"), name);
        if (policy_mount(policy, name)) continue;
        struct spec_mount *mounts = realloc(policy->mounts, (policy->mount_count + 1) * sizeof *mounts);
        CHECK(mounts);
        policy->mounts = mounts;
        mounts += policy->mount_count++;
        *mounts = (struct spec_mount){.name = calloc(1, strlen(name) + 1), .writes = true};
        CHECK(mounts->name);
        mounts->replicated_bytes = spec_failover_volume_bytes(spec);
        memcpy(mounts->name, name, strlen(name) + 1);
        policy->writes = true;
        policy->max_per_machine = 1;
    }
}

const struct spec_mount *policy_mount(const struct policy *policy, const char *name) {
    for (uint32_t i = 0; i < policy->mount_count; i++)
        if (strcmp(policy->mounts[i].name, name) == 0) return &policy->mounts[i];
    return NULL;
}

int spec_read(const Conclave__Services__Spec *spec, struct policy *ret, struct err *err) {
    struct reading r = {.err = err, .section = ""};
    struct policy policy = {0};
    require(&r, conclave__services__spec__get_packed_size(spec) <= SPEC_PACKED_MAX, "command",
            "exceeds 24 KiB, including environment variables and labels");
    process_read(&r, spec, &policy);
    health_read(&r, spec, &policy);
    check_read(&r, spec, spec->readiness, "x-readiness");
    check_read(&r, spec, spec->app ? spec->app->check : NULL, "x-marathon.check");
    restart_read(&r, spec, &policy);
    deploy_read(&r, spec, &policy);
    exclusive_read(&r, spec, &policy);
    schedule_read(&r, spec->schedule, &policy);
    need_read(&r, spec, &policy);
    volume_names_read(&r, spec, "x-caches", spec->caches, spec->n_caches);
    stack_keys_check(&r, spec);
    proxy_key_check(&r, spec);
    if (r.rc == 0) r.rc = spec_order_check(spec, err);
    if (r.rc == 0) r.rc = spec_one_off_check(spec, err);
    if (r.rc == 0) r.rc = spec_failover_check(spec, err);
    if (r.rc == 0) r.rc = spec_paths_check(spec, err);
    if (r.rc == 0) r.rc = spec_storage_check(spec, err);
    if (r.rc == 0) r.rc = spec_sockets_check(spec, err);
    if (r.rc == 0) r.rc = spec_subpaths_check(spec, err);
    if (r.rc == 0) mounts_read(spec, &policy);
    if (r.rc == 0) r.rc = spec_replicas_read(spec, &policy, err);
    if (r.rc)
        policy_done(&policy);
    else
        *ret = policy;
    return r.rc;
}

void policy_done(struct policy *policy) {
    resources_need_done(&policy->need);
    while (policy->mount_count > 0)
        free(policy->mounts[--policy->mount_count].name);
    free(policy->mounts);
    policy->mounts = NULL;
}
