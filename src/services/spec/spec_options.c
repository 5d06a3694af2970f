/* SPDX-License-Identifier: Apache-2.0 */
#include "services/spec/spec_options.h"

#include <stdio.h>
#include <string.h>

#include "services/spec/spec_rules.h"
#include "services/spec/templates.h"
#include "wire/docker_parameters.h"
#include "wire/pattern.h"
#include "wire/uri.h"

static int option_read(struct container_request *r, const char *key, const char *value, struct err *err) {
    const char *fault = docker_parameter_read(r, key, value);
    return fault ? err_set(err, ERR_INVALID, "%s: '%.80s' %s", key, value, fault) : 0;
}

/* The planner must know the network and the ports. */
static int parameter_read(struct container_request *r, const char *text, struct err *err) {
    char key[64];
    (void)snprintf(key, sizeof key, "%.*s", (int)strcspn(text, "="), text);
    if (!strcmp(key, "publish") || !strcmp(key, "network") || !strcmp(key, "net"))
        return err_set(err, ERR_INVALID, "x-options: %s: use the dedicated keys to configure ports and networks", key);
    int rc = option_read(r, key, strchr(text, '=') + 1, err);
    return rc && err ? err_wrap(err, "x-options") : rc;
}

static int request_read(const Conclave__Services__Spec *spec, struct container_request *ret, struct err *err) {
    int rc = container_request_read(NULL, ret, err);
    ret->image = spec->image;
    for (size_t i = 0; rc == 0 && i < spec->n_volumes; i++)
        rc = option_read(ret, "volume", spec->volumes[i], err);
    for (size_t i = 0; rc == 0 && i < spec->n_tmpfs; i++)
        rc = option_read(ret, "tmpfs", spec->tmpfs[i], err);
    for (size_t i = 0; rc == 0 && i < spec->n_options; i++)
        rc = option_read(ret, spec->options[i]->key, spec->options[i]->value, err);
    for (size_t i = 0; rc == 0 && i < spec->n_parameters; i++)
        rc = parameter_read(ret, spec->parameters[i], err);
    return rc;
}

void spec_fetch_uri(const Conclave__Services__Fetch *fetch, Mesos__V1__CommandInfo__URI *ret) {
    ret->value = fetch->uri;
    ret->output_file = fetch->path;
    ret->has_executable = ret->executable = fetch->executable;
    ret->has_cache = ret->cache = fetch->cache;
    ret->has_extract = fetch->has_extract;
    ret->extract = !fetch->has_extract || fetch->extract;
}

static int pattern_check(const char *text, struct err *err) {
    struct placement_rule rule;
    struct pattern *pattern = NULL;
    if (placement_rule_read(text, &rule, NULL) || placement_rule_counts(&rule)) return 0;
    if (pattern_compile(rule.of.value, RULE_PATTERN_COST, &pattern, err) == 0) {
        pattern_free(pattern);
        return 0;
    }
    (void)err_wrap(err, "deploy.placement.x-rules: '%.60s'", rule.of.value);
    return err->code = ERR_INVALID;
}

int spec_options_check(const Conclave__Services__Spec *spec, struct err *err) {
    struct container_request request;
    int rc = spec->stack || spec->n_parameters ? request_read(spec, &request, err) : 0;
    if (rc == 0) rc = spec_templates_check(spec, err);
    for (size_t i = 0; rc == 0 && i < spec->n_rules; i++)
        rc = pattern_check(spec->rules[i], err);
    for (size_t i = 0; rc == 0 && i < spec->n_fetch; i++) {
        Mesos__V1__CommandInfo__URI message = MESOS__V1__COMMAND_INFO__URI__INIT;
        struct uri uri;
        spec_fetch_uri(spec->fetch[i], &message);
        if (uri_read(&message, &uri, err)) rc = err_wrap(err, "x-fetch");
    }
    return rc;
}

const char *spec_options_need_host(const Conclave__Services__Spec *spec) {
    struct container_request request;
    if (spec->n_options == 0 && spec->n_parameters == 0) return NULL;
    if (request_read(spec, &request, NULL) != 0) return "options that this version does not support";
    request.bounding = request.added; /* the default set needs no right */
    return container_needs_host(&request);
}

bool spec_may_change_host(const Conclave__Services__Spec *spec) {
    for (size_t i = 0; i < spec->n_volumes; i++)
        if (*spec->volumes[i] == '/') return true;
    return !spec->image || spec_options_need_host(spec);
}
