/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/survival/file_advice.h"

#include <inttypes.h>

#include "base/lease.h"
#include "scheduler/state/services/stacks.h"
#include "scheduler/state/volumes/replicas.h"
#include "services/spec/spec_failover.h"
#include "services/spec/spec_files.h"
#include "wire/resources_compose.h"
#include "wire/resources_task.h"

#define SIZE_LEAST_GIB 5 /* FAILOVER_VOLUME_SIZE */
#define SAY(...)       (void)buf_printf(ret, __VA_ARGS__)

typedef Conclave__Services__Spec Spec;

struct subject { /* a service as its file has it */
    const struct service *service;
    const struct version *version;
    const Spec *spec;
    const char *key;
};

static struct subject subject_of(const struct state *state, const struct service *service) {
    const struct version *version = state_version(state, service->version);
    const Spec *spec = version->parsed;
    return (struct subject){service, version, spec, spec->stack_service ? spec->stack_service : service->name};
}

/* Starts a sentence, which may follow another one. */
static void place_say(struct buf *ret, const struct subject *s, const char *path) {
    SAY("%sUnder services.%s%s, ", ret->len ? " " : "", s->key, path);
}

static bool may_add_failover(const struct state *state, const struct subject *s) {
    return s->spec->stack && !spec_has_failover(s->spec) && state_config(state)->level >= FAILOVER_LEVEL;
}

/* Whether the service lacks x-failover although other services of its stack have it. */
static bool is_exempt(const struct state *state, const struct subject *s) {
    const struct stack_record *stack = state_stack(state, service_role(state, s->service), s->spec->stack);
    const struct revision *latest = stack ? stack_latest(stack) : NULL;
    for (size_t i = 0; latest && i < revision_size(latest); i++)
        if (spec_has_failover(revision_member(state, latest, i).version->parsed)) return true;
    return false;
}

/* `gib` is the size that its volumes need. */
static void failover_advise(struct buf *ret, const struct state *state, const struct subject *s, uint64_t gib) {
    if (ret->len) SAY(" ");
    if (is_exempt(state, s))
        SAY("Under services.%s, remove x-failover", s->key);
    else if (gib > SIZE_LEAST_GIB)
        SAY("At the top level of the file, set x-failover: {volume-size: %" PRIu64 "G}", gib);
    else
        SAY("At the top level of the file, set x-failover: true");
}

/* ---- volumes ---- */

/* The service that is down may only read the volume, or be tied to it. The keys belong to the one that writes it. */
static struct subject writer_of(const struct state *state, const struct outage *o) {
    for (const struct claim *claim = NULL; (claim = volume_claim_after(o->volume, claim));) {
        const struct service *service = state_service_by_name(state, claim->service);
        if (service && service->framework == o->service->framework) return subject_of(state, service);
    }
    return subject_of(state, o->service);
}

/* Leaves room for as much data again. */
static uint64_t size_gib(const struct volume *v) {
    uint64_t gib = (v->bytes >> 29) + 1, most = REPLICA_BYTES_MOST >> 30;
    if (gib < SIZE_LEAST_GIB) return SIZE_LEAST_GIB;
    return gib < most ? gib : most;
}

/* Returns the entry of `volumes` that mounts the volume, or NULL if the service has it for another reason. */
static const char *mount_of(const Spec *spec, const char *name) {
    size_t len = strlen(name);
    for (size_t i = 0; i < spec->n_volumes; i++)
        if (!strncmp(spec->volumes[i], name, len) && spec->volumes[i][len] == ':') return spec->volumes[i];
    return NULL;
}

/* An image's VOLUME, an anonymous volume, a relative mount and a written file have no entry under `volumes`. */
static bool has_entry(const struct subject *s, const char *name) {
    char anonymous[VOLUME_NAME_MAX + 1];
    const char *mount = mount_of(s->spec, name), *stack = s->spec->stack;
    if (!mount || !stack) return mount != NULL;
    const char *target = mount + strlen(name) + 1;
    spec_anonymous_volume(stack, s->key, target, strcspn(target, ":"), anonymous);
    if (!strcmp(name, anonymous)) return false;
    size_t len = strlen(stack), local_len = strlen(LOCAL_NAME_PART);
    if (strncmp(name, stack, len) != 0 || strncmp(name + len, LOCAL_NAME_PART, local_len) != 0) return true;
    return name[len + local_len] != '\0' && name[len + local_len] != '_';
}

static void entry_advise(struct buf *ret, const struct subject *s, const struct volume *v) {
    const char *stack = s->spec->stack;
    size_t len = stack ? strlen(stack) : 0;
    if (!stack)
        SAY("volumes.%s", v->name);
    else if (!strncmp(v->name, stack, len) && v->name[len] == '_')
        SAY("volumes.%s", v->name + len + 1);
    else
        SAY("volumes.%s (or the volume with name: %s)", v->name, v->name);
    SAY(", set x-replicated: true and x-size: %" PRIu64 "G.", size_gib(v));
}

static void path_advise(struct buf *ret, const struct subject *s, const struct volume *v) {
    SAY("Move the files to a replicated volume, unless every machine has the same files at that path. In that case, "
        "under services.%s, set x-shared-paths: [",
        s->key);
    for (size_t i = 0; i < s->spec->n_shared_paths; i++)
        SAY("\"%s\", ", s->spec->shared_paths[i]);
    SAY("\"%s\"].", v->name);
}

void advise_volume(struct buf *ret, const struct state *state, const struct outage *outage) {
    const struct volume *v = outage->volume;
    const struct subject s = writer_of(state, outage);
    const struct spec_mount *mount = policy_mount(&s.version->policy, v->name);
    bool opts_out = mount && (mount->unreplicated || (!mount->shared && !service_single(s.service)));
    bool failover_helps = may_add_failover(state, &s) && !opts_out;
    if (volume_is_path(v)) {
        path_advise(ret, &s, v);
    } else if (s.spec->global) {
        SAY("The copies of a global service never move. Let the service run on more machines, or under "
            "services.%s.deploy, remove mode.",
            s.key);
    } else if (has_entry(&s, v->name)) {
        if (failover_helps) failover_advise(ret, state, &s, size_gib(v));
        SAY("%s", failover_helps ? ". To replicate only this volume instead, under " : "Under ");
        entry_advise(ret, &s, v);
    } else if (failover_helps) {
        failover_advise(ret, state, &s, size_gib(v));
        SAY(".");
    } else {
        place_say(ret, &s, ".volumes");
        SAY("mount a named volume at that path, and copy the data to it with conclave volume save and load. Give the "
            "volume x-replicated: true and x-size: %" PRIu64 "G.",
            size_gib(v));
    }
}

/* ---- copies ---- */

void advise_spread(struct buf *ret, const struct state *state, const struct outage *outage) {
    const struct subject s = subject_of(state, outage->service);
    /* Further copies would follow the volume, or the service whose network they share, to the same machine. */
    if (outage->volume || s.spec->network_of) return;
    place_say(ret, &s, "");
    if (service_single(s.service))
        SAY("set deploy: {replicas: 2} so that a copy on another machine keeps serving.");
    else
        SAY("set deploy: {placement: {max_replicas_per_node: %" PRIu32
            "}} to keep the copies apart, or run conclave rebalance %s to spread them once.",
            (s.service->count + 1) / 2, s.service->name);
}

void advise_earlier(struct buf *ret, const struct state *state, const struct outage *outage) {
    const struct subject s = subject_of(state, outage->service);
    const struct policy *policy = &s.version->policy;
    if (s.spec->app) return;
    if (policy->restart.unreachable_ms) {
        place_say(ret, &s, ".deploy.restart_policy");
        SAY("remove x-unreachable-delay to shorten the wait.");
    } else if (may_add_failover(state, &s) && !policy->restart.unreachable_after_ms) {
        failover_advise(ret, state, &s, 0);
        SAY(" to shorten the wait.");
    } else {
        place_say(ret, &s, "");
        SAY("set deploy: {restart_policy: {x-unreachable-after: 15s}} to shorten the wait.");
    }
}

void advise_standby_images(struct buf *ret, const struct state *state, const struct outage *outage) {
    const struct subject s = subject_of(state, outage->service);
    if (!may_add_failover(state, &s)) return;
    if (ret->len && memmem(ret->data, ret->len, "x-failover", strlen("x-failover"))) {
        SAY(" x-failover also keeps the image on standby machines.");
        return;
    }
    failover_advise(ret, state, &s, 0);
    SAY(" to keep the image on standby machines.");
}

void advise_lease(struct buf *ret, const struct state *state, const struct outage *outage) {
    const struct subject s = subject_of(state, outage->service);
    uint64_t half_s = s.version->policy.lease_ms / 2000;
    if (half_s * 1000 < LEASE_LEAST_MS) return;
    place_say(ret, &s, "");
    SAY("set x-exclusive-lease: %" PRIu64 "s to shorten the wait. With a shorter lease, the copy is also killed sooner "
        "when the masters are unavailable.",
        half_s);
}

void advise_restart(struct buf *ret, const struct state *state, const struct outage *outage) {
    const struct subject s = subject_of(state, outage->service);
    if (outage->cause == CAUSE_KEPT && s.spec->app) {
        SAY("Change the unreachableStrategy of the app.");
    } else if (outage->cause == CAUSE_KEPT) {
        place_say(ret, &s, ".deploy.restart_policy");
        SAY("remove x-unreachable-kept.");
    } else if (s.spec->restart) { /* The file has either form, and the long one takes precedence. */
        place_say(ret, &s, "");
        SAY("set deploy: {restart_policy: {condition: any}}.");
    } else {
        place_say(ret, &s, "");
        SAY("set restart: always.");
    }
}

void advise_placement(struct buf *ret, const struct state *state, const struct outage *outage) {
    const struct subject s = subject_of(state, outage->service);
    const struct placement why = outage->place.why;
    if (why.misfit == MISFIT_CONSTRAINT) {
        SAY("Configure another machine to meet the constraint. Otherwise, under services.%s.deploy.placement, remove "
            "the constraint.",
            s.key);
        return;
    }
    SAY("Free up capacity %s", outage->volume ? "on that machine" : "or add a machine");
    bool is_memory = resources_compose_is_memory(why.what);
    if (is_memory || !strcmp(why.what, RESOURCES_CPUS_OPTION))
        SAY(", or lower services.%s.deploy.resources.reservations.%s", s.key, is_memory ? "memory" : why.what);
    SAY(".");
}
