/* SPDX-License-Identifier: Apache-2.0 */
#include "services/spec/spec_one_off.h"

#include <stdio.h>

#include "base/check.h"
#include "services/spec/spec_container.h"
#include "wire/container_values.h"

typedef Conclave__Services__Spec Spec;

static void *memory(struct arena *arena, size_t size) {
    void *ret = arena_alloc(arena, size);
    CHECK(ret);
    return ret;
}

void one_off_name(const char *name, const char *id, char ret[SERVICE_NAME_MAX + 1]) {
    int room = SERVICE_NAME_MAX - (int)strlen(ONE_OFF_INFIX) - ONE_OFF_ID_DIGITS;
    (void)snprintf(ret, SERVICE_NAME_MAX + 1, "%.*s" ONE_OFF_INFIX "%.*s", room, name, ONE_OFF_ID_DIGITS, id);
}

/* Without its ports, a service that had a network of its own because of them would get that of the host. */
static void ports_remove(Spec *spec) {
    if (!spec->n_networks && !spec->network_mode) spec->network_mode = (char *)spec_network(spec);
    spec->n_port_names = spec->n_public_ports = spec->n_expose = 0;
    spec->has_ports_local = spec->ports_local = spec->has_drain_ms = false;
}

void spec_one_off_make(Spec *spec, Conclave__Services__OneOff *one_off, char *name, struct arena *arena) {
    spec->one_off = one_off;
    spec->schedule = memory(arena, sizeof *spec->schedule);
    conclave__services__schedule__init(spec->schedule);
    if (spec->stack) spec->stack_service = name;
    ports_remove(spec);
    spec->health = spec->readiness = NULL;
    spec->restart = NULL;
    spec->failover = NULL;
    spec->proxy = NULL;
    spec->update = spec->rollback = NULL;
    spec->n_aliases = spec->n_labels = spec->n_deploy_labels = spec->n_depends_on = spec->n_rules = 0;
    spec->has_global = spec->global = spec->has_max_per_machine = false;
    spec->max_per_machine = 0;
}

/* The copy that writes a volume also gives it its first files. */
static void seeds_remove(Spec *spec, const char *path, size_t len) {
    size_t kept = 0;
    for (size_t i = 0; i < spec->n_configs; i++) {
        Conclave__Services__SecretUse *use = spec->configs[i];
        bool seeds = use->seed && use->target && strlen(use->target) == len && !strncmp(use->target, path, len);
        if (!seeds) spec->configs[kept++] = use;
    }
    spec->n_configs = kept;
}

void spec_volume_protect(Spec *spec, size_t index, struct arena *arena) {
    const char *volume = spec->volumes[index], *path = strchr(volume, ':') + 1;
    size_t path_len = strcspn(path, ":"), len = (size_t)(path - volume) + path_len;
    char *text = memory(arena, len + sizeof ":ro");
    (void)snprintf(text, len + sizeof ":ro", "%.*s:ro", (int)len, volume);
    spec->volumes[index] = text;
    seeds_remove(spec, path, path_len);
}

void spec_variable_set(Spec *spec, const char *assignment, struct arena *arena) {
    Conclave__Services__Pair *pair = memory(arena, sizeof *pair);
    Conclave__Services__Pair **all = memory(arena, (spec->n_environment + 1) * sizeof *all);
    size_t count = 0;
    conclave__services__pair__init(pair);
    pair->value = memcpy(memory(arena, strlen(assignment) + 1), assignment, strlen(assignment) + 1);
    pair->key = strsep(&pair->value, "=");
    for (size_t i = 0; i < spec->n_environment; i++)
        if (strcmp(spec->environment[i]->key, pair->key) != 0) all[count++] = spec->environment[i];
    all[count++] = pair;
    spec->environment = all;
    spec->n_environment = count;
}

int spec_one_off_check(const Spec *spec, struct err *err) {
    const Conclave__Services__OneOff *o = spec->one_off;
    const Conclave__Services__Schedule *s = spec->schedule;
    if (!o) return 0;
    if (!s || s->cron || s->awaited || s->off || strlen(o->service) > SERVICE_NAME_MAX ||
        (o->digest && !image_digest_valid(o->digest)))
        return err_set(err, ERR_INVALID, "a one-off job must run only once and use a service's image");
    return 0;
}
