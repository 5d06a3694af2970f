/* SPDX-License-Identifier: Apache-2.0
 * Says in Marathon's words what a specification has. A service that is no app shows its ports as those of the host. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "services/marathon/app.h"
#include "services/spec/spec_rules.h"
#include "services/spec/spec_secrets.h"
#include "wire/resources_marathon.h"
#include "wire/resources_use.h"

typedef Conclave__Services__Spec Spec;

static json_t *seconds(uint64_t ms) {
    return json_integer((json_int_t)((ms + 999) / 1000));
}

static json_t *pairs_object(Conclave__Services__Pair *const *pairs, size_t count) {
    json_t *ret = json_object();
    for (size_t i = 0; i < count; i++)
        (void)json_object_set_new(ret, pairs[i]->key, value_text(pairs[i]->value));
    return ret;
}

static void process_add(const Spec *spec, const struct policy *policy, json_t *app) {
    const char *name;
    int64_t milli;
    value_set(app, "cmd", value_text(spec->command));
    for (size_t i = 0; i < spec->n_arguments; i++)
        value_add(app, "args", value_text(spec->arguments[i]));
    value_set(app, "user", value_text(spec->user));
    value_set(app, "env", pairs_object(spec->environment, spec->n_environment));
    value_set(app, "labels", pairs_object(spec->labels, spec->n_labels));
    for (uint32_t i = 0; i < 4 && (name = resources_figure(&policy->need.amounts, i, &milli)); i++)
        value_set(app, name, value_number((double)milli / 1000)); /* the first four figures are Marathon's */
    for (size_t i = 0; i < RESOURCE_LIMITS; i++)
        if (policy->limits[i].name && policy->limits[i].milli != RESOURCE_UNLIMITED)
            value_set(app, i ? "resourceLimits.mem" : "resourceLimits.cpus",
                      value_number((double)policy->limits[i].milli / 1000));
    for (size_t i = 0; i < spec->n_fetch; i++) {
        const Conclave__Services__Fetch *f = spec->fetch[i];
        value_add(app, "fetch",
                  json_pack("{soso*sbsbsb}", "uri", value_text(f->uri), "destPath", value_text(f->path), "extract",
                            !f->has_extract || f->extract, "executable", f->executable, "cache", f->cache));
    }
}

/* ---- ports ---- */

static json_t *port_of(const Spec *spec, const Conclave__Services__AppPort *own, size_t index, bool mapped) {
    const struct spec_port port = spec_port(spec, index);
    json_t *ret = json_pack("{ss}", "protocol", port.both ? "udp,tcp" : port.udp ? "udp" : "tcp");
    unsigned service = own ? own->service_port : 0;
    value_set(ret, "name", own ? value_text(own->name) : value_format("%.*s", (int)strcspn(port.name, "/"), port.name));
    value_set(ret, mapped ? "servicePort" : "port",
              json_integer(mapped || !port.host || !spec->app ? service : port.host));
    if (mapped) value_set(ret, "containerPort", json_integer(port.inside));
    if (mapped) value_set(ret, "hostPort", json_integer(port.host));
    return ret;
}

static void ports_add(const Spec *spec, json_t *app) {
    const char *network = spec->app ? spec_network(spec) : NULL,
               *key = network ? "container.portMappings" : "portDefinitions";
    size_t owned = spec->app ? spec->app->n_port_list : 0;
    if (network && !strcmp(network, NETWORK_BRIDGE))
        value_add(app, "networks", json_pack("{ss}", "mode", "container/bridge"));
    else if (network)
        value_add(app, "networks", json_pack("{so}", "name", value_text(network)));
    value_set(app, key, json_array());
    for (size_t i = 0, next = 0; i < owned || next < spec->n_port_names; i++) {
        const Conclave__Services__AppPort *own = i < owned ? spec->app->port_list[i] : NULL;
        if (own && own->unmapped && network)
            value_add(app, key,
                      json_pack("{sisiso*}", "containerPort", (int)own->unmapped, "servicePort", (int)own->service_port,
                                "name", value_text(own->name)));
        if ((own && own->unmapped) || next == spec->n_port_names) continue;
        if (spec->app && spec_port(spec, next).host) value_set(app, "requirePorts", json_true());
        value_add(app, key, port_of(spec, own, next++, network != NULL));
    }
}

/* Returns the place among the app's ports of the one that the check asks, or -1 if it is none of them. */
static json_int_t port_place(const Spec *spec, const Conclave__Services__Health *check) {
    size_t owned = spec->app ? spec->app->n_port_list : 0, place = 0;
    for (size_t mapped = 0; place < owned || mapped < spec->n_port_names; place++) {
        uint32_t unmapped = place < owned ? spec->app->port_list[place]->unmapped : 0;
        if (unmapped ? check->has_port && unmapped == check->port : mapped++ == check->port_index && !check->has_port)
            return (json_int_t)place;
    }
    return -1;
}

/* ---- checks ---- */

static void probe_add(const Spec *spec, const Conclave__Services__Health *check, json_t *to) {
    json_int_t place = port_place(spec, check);
    value_set(to, "path", value_text(check->http));
    value_set(to, place < 0 ? "port" : "portIndex", json_integer(place < 0 ? check->port : place));
}

static json_t *line_of(const Conclave__Services__Health *check) {
    json_t *line = value_text(check->command ? check->command : "");
    for (size_t i = 0; i < check->n_arguments; i++) {
        json_auto_t *before = line;
        line = value_format("%s%s%s", json_string_value(before), i ? " " : "", check->arguments[i]);
    }
    return line;
}

static json_t *times_of(const Conclave__Services__Health *check) {
    return json_pack("{soso}", "intervalSeconds", seconds(check->has_interval_ms ? check->interval_ms : 5000),
                     "timeoutSeconds", seconds(check->has_timeout_ms ? check->timeout_ms : 5000));
}

static void health_add(const Spec *spec, const Conclave__Services__Health *h, const struct policy *policy,
                       json_t *app) {
    json_t *to =
        json_pack("{sososo}", "intervalSeconds", seconds(policy->health.interval_ms), "timeoutSeconds",
                  seconds(policy->health.timeout_ms), "gracePeriodSeconds", seconds(policy->health.start_period_ms));
    value_set(to, "protocol",
              value_text(h->https  ? "MESOS_HTTPS"
                         : h->http ? "MESOS_HTTP"
                         : h->tcp  ? "MESOS_TCP"
                                   : "COMMAND"));
    value_set(to, "maxConsecutiveFailures",
              json_integer(policy->health.retries > INT32_MAX ? 0 : policy->health.retries));
    if (policy->health.start_period_ms < 15000) value_set(to, "delaySeconds", json_integer(0));
    if (h->http || h->tcp)
        probe_add(spec, h, to);
    else
        value_set(to, "command.value", line_of(h));
    value_add(app, "healthChecks", to);
}

static void checks_add(const Spec *spec, json_t *app) {
    const Conclave__Services__Health *ready = spec->readiness, *check = spec->app ? spec->app->check : NULL;
    json_t *ports = value_at(app, value_at(app, "networks") ? "container.portMappings" : "portDefinitions");
    json_t *name =
        ready && ready->http ? value_at(json_array_get(ports, (size_t)port_place(spec, ready)), "name") : NULL;
    if (name) {
        json_t *to = times_of(ready);
        value_set(to, "path", value_text(ready->http));
        value_share(to, "portName", name);
        for (size_t i = 0; i < ready->n_statuses; i++)
            value_add(to, "httpStatusCodesForReady", json_integer(strtol(ready->statuses[i], NULL, 10)));
        value_add(app, "readinessChecks", to);
    }
    if (!check) return;
    json_t *to = times_of(check);
    value_set(app, "check", to);
    if (!check->http && !check->tcp) {
        value_set(to, "exec.command.shell", line_of(check));
        return;
    }
    value_set(to, check->http ? "http" : "tcp", json_object());
    probe_add(spec, check, value_at(to, check->http ? "http" : "tcp"));
}

/* ---- the container ---- */

static const char *path_outside(const char *path) {
    size_t len = strlen(CONTAINER_SANDBOX "/");
    return strncmp(path, CONTAINER_SANDBOX "/", len) ? path : path + len;
}

static void volume_add(const char *service, const char *text, json_t *app) {
    char *copy = strdup(text), *rest = copy;
    CHECK(copy);
    const char *source = strsep(&rest, ":"), *target = path_outside(strsep(&rest, ":"));
    const char *mode = rest && !strcmp(rest, "ro") ? "RO" : "RW";
    bool named = *source != '/';
    if (named && !strncmp(source, service, strlen(service)) && source[strlen(service)] == '_' &&
        source[strlen(service) + 1])
        source += strlen(service) + 1;
    if (named)
        value_add(app, "container.volumes",
                  json_pack("{sos{si}ss}", "containerPath", value_text(source), "persistent", "size", 0, "mode", mode));
    if (!named || strcmp(source, target) != 0)
        value_add(app, "container.volumes",
                  json_pack("{sososs}", "containerPath", value_text(target), "hostPath",
                            value_text(path_outside(source)), "mode", mode));
    free(copy);
}

/* The app calls each secret by its source. */
static json_t *secret_declared(json_t *app, const char *name) {
    if (!value_at(app, "secrets")) value_set(app, "secrets", json_object());
    (void)json_object_set_new(value_at(app, "secrets"), name, json_pack("{ss}", "source", name));
    return json_pack("{ss}", "secret", name);
}

static void container_add(const struct compose_service *service, json_t *app) {
    const Spec *spec = service->spec;
    char path[SECRET_PATH_BYTES];
    value_set(app, "container.docker.image", value_text(spec->image));
    if (spec->pull_secret) value_set(app, "container.docker.pullConfig", secret_declared(app, spec->pull_secret));
    for (size_t i = 0; i < spec->n_parameters; i++) {
        const char *text = spec->parameters[i], *sign = strchr(text, '=');
        if (i == 0 && !strcmp(text, "privileged=true"))
            value_set(app, "container.docker.privileged", json_true());
        else
            value_add(app, "container.docker.parameters",
                      json_pack("{soso}", "key", value_format("%.*s", (int)(sign - text), text), "value",
                                value_text(sign + 1)));
    }
    for (size_t i = 0; i < spec->n_volumes; i++)
        volume_add(service->name, spec->volumes[i], app);
    for (size_t i = 0; i < spec->n_secrets; i++) {
        json_t *use = secret_declared(app, spec->secrets[i]->name);
        if (spec->secrets[i]->variable) {
            (void)json_object_set_new(value_at(app, "env"), spec->secrets[i]->variable, use);
        } else {
            value_set(use, "containerPath", value_text(spec_secret_path(spec, i, path)));
            value_add(app, "container.volumes", use);
        }
    }
}

/* ---- placement and policies ---- */

static void constraint_add(json_t *app, const struct constraint *of, const char *kind, json_t *value) {
    json_t *list = json_pack("[os]", value_text(of->subject == CONSTRAINT_HOSTNAME ? "hostname" : of->key), kind);
    if (value) (void)json_array_append_new(list, value);
    if (of->subject == CONSTRAINT_ID)
        json_decref(list);
    else
        value_add(app, "constraints", list);
}

static void constraints_add(const Spec *spec, json_t *app) {
    static const char *const kinds[] = {"LIKE", "UNLIKE", "UNIQUE", "MAX_PER", "GROUP_BY", "CLUSTER"};
    struct placement_rule rule;
    for (size_t i = 0; i < spec->n_constraints && constraint_read(spec->constraints[i], &rule.of, NULL) == 0; i++)
        constraint_add(app, &rule.of, rule.of.equal ? "CLUSTER" : "UNLIKE", value_text(rule.of.value));
    for (size_t i = 0; i < spec->n_rules && placement_rule_read(spec->rules[i], &rule, NULL) == 0; i++) {
        bool numbered = rule.number && rule.kind != RULE_UNIQUE;
        constraint_add(app, &rule.of, kinds[rule.kind],
                       numbered         ? value_format("%u", rule.number)
                       : *rule.of.value ? value_text(rule.of.value)
                                        : NULL);
    }
}

static void policies_add(const Spec *spec, const struct policy *policy, json_t *app) {
    const struct rollout *update = &policy->update;
    bool resident = app_is_resident(app);
    double usual = update->stop_first || resident ? 0 : 1;
    value_set(app, "backoffSeconds", json_integer((json_int_t)(policy->restart.delay_ms / 1000)));
    value_set(app, "backoffFactor", value_number((double)policy->restart.growth_percent / 100));
    value_set(app, "maxLaunchDelaySeconds", seconds(policy->restart.max_delay_ms));
    value_set(app, "upgradeStrategy.minimumHealthCapacity",
              value_number(update->by_share ? (double)update->min_healthy_percent / 100 : usual));
    value_set(app, "upgradeStrategy.maximumOverCapacity",
              value_number(update->by_share && !resident ? (double)update->max_over_percent / 100 : usual));
    if (resident || policy->restart.unreachable_ms == UINT64_MAX) {
        value_set(app, "unreachableStrategy", value_text("disabled"));
    } else {
        value_set(app, "unreachableStrategy.inactiveAfterSeconds", seconds(policy->restart.unreachable_ms));
        value_set(app, "unreachableStrategy.expungeAfterSeconds", seconds(policy->restart.unreachable_ms));
    }
    if (spec->has_stop_grace_ms) value_set(app, "taskKillGracePeriodSeconds", seconds(spec->stop_grace_ms));
    for (size_t i = 0; !spec->app && i < spec->n_depends_on; i++)
        value_add(app, "dependencies", value_format("/%s", spec->depends_on[i]->service));
}

json_t *app_implied(const struct compose_service *service) {
    const Spec *spec = service->spec;
    json_auto_t *app = json_object();
    struct report unread = {0};
    struct policy policy;
    char id[APP_ID_BYTES];
    CHECK(spec_read(spec, &policy, NULL) == 0);
    value_set(app, "id", value_text(app_id_of(service->name, spec, id)));
    value_set(app, "role", value_text(service->role));
    value_set(app, "instances", json_integer(service->count));
    process_add(spec, &policy, app);
    ports_add(spec, app);
    if (spec->health && !spec->health->of_image) health_add(spec, spec->health, &policy, app);
    for (size_t i = 0; spec->health && i < spec->health->n_also; i++) {
        const Conclave__Services__Health other = spec_also_checked(spec->health, i);
        health_add(spec, &other, &policy, app);
    }
    checks_add(spec, app);
    container_add(service, app);
    constraints_add(spec, app);
    policies_add(spec, &policy, app);
    policy_done(&policy);
    json_t *ret = app_complete(app, &unread);
    value_share(ret, APP_FIELD_CPUS, value_at(app, APP_FIELD_CPUS)); /* a service may have none */
    return ret;
}
