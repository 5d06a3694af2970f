/* SPDX-License-Identifier: Apache-2.0
 * Checks the specification of a service (services.proto) and fills in its defaults. Pure.
 *
 * Files, flags, HTTP and apply all ask here, so they accept the same. Apply decides by the defaults, so a changed
 * default needs a new feature level. */
#ifndef CONCLAVE_SERVICES_SPEC_SPEC_H
#define CONCLAVE_SERVICES_SPEC_SPEC_H

#include <stdbool.h>
#include <stdint.h>

#include "base/err.h"
#include "conclave/services.pb-c.h"
#include "services/spec/spec_container.h"
#include "wire/container_values.h"
#include "wire/resources_compose.h"
#include "wire/resources_need.h"

#define SERVICE_NAME_MAX      63 /* bytes of a DNS label */
#define STACK_NAME_MAX        63
#define STACK_KEY_MAX         128  /* bytes of a service's name in the file of a stack */
#define SHOWN_NOTES_MAX       2048 /* bytes of note fingerprints */
#define SHOWN_NOTES_LEVEL     4
#define SERVICE_SOURCE_MAX    255
#define SERVICE_COUNT_MAX     100000
#define SPEC_PACKED_MAX       24576 /* packed; a copy's TaskInfo and view together then fit into 64 KiB */
#define SPEC_LIST_MAX         256   /* arguments, variables or labels */
#define SPEC_PORTS_MAX        16
#define SPEC_CONSTRAINTS_MAX  16
#define SPEC_FETCH_MAX        64
#define SPEC_KEEP_MAX         1000
#define SPEC_TIME_MAX_MS      86400000
#define SPEC_RESTART_DELAY_MS 300000 /* the delay before a restart stops growing here */

enum restart_condition { RESTART_ANY, RESTART_ON_FAILURE, RESTART_NONE };
enum overlap { OVERLAP_SKIP, OVERLAP_QUEUE, OVERLAP_REPLACE };

struct rollout {
    uint32_t parallelism; /* at least 1 */
    bool stop_first;
    bool overlaps; /* the order start-first was written out, so it also holds for copies with a volume */
    bool pauses;   /* after a failure, instead of rolling back */
    bool retries;  /* it never fails: a new copy is started again until one is healthy */
    bool by_share; /* `parallelism` and `stop_first` follow from the next two and the count: service_pace */
    uint32_t min_healthy_percent, max_over_percent;
    uint64_t monitor_ms, delay_ms, deadline_ms;
};

struct spec_mount { /* a named volume that is no cache, or a host path (spec_paths.h) */
    char *name;
    bool writes;
    bool shared;               /* all copies go to the one machine that has it, as in a stack */
    uint64_t replicated_bytes; /* its x-size; 0: the specification does not ask for replication */
    bool unreplicated;         /* it has x-replicated: false */
};

/* A specification as numbers, with every default filled in. */
struct policy {
    struct resource_limit limits[RESOURCE_LIMITS];
    struct resources_need need; /* of one copy */
    uint64_t stop_grace_ms;
    uint64_t drain_ms; /* 0 by default for a service without ports, because it has no clients to wait for */
    struct {
        uint64_t interval_ms, timeout_ms, start_period_ms;
        uint32_t retries;
    } health;
    struct {
        enum restart_condition condition;
        uint64_t delay_ms, max_delay_ms, window_ms;
        uint64_t unreachable_ms;       /* UINT64_MAX: for ever */
        uint64_t unreachable_after_ms; /* 0: it is not set */
        uint32_t growth_percent;
        uint32_t max_attempts; /* 0: any number */
    } restart;
    struct rollout update, rollback;
    uint64_t lease_ms;        /* 0: it is not exclusive */
    uint32_t max_per_machine; /* 0: any number */
    enum overlap overlap;
    uint32_t keep;
    struct spec_mount *mounts; /* each name once */
    uint32_t mount_count;
    bool writes; /* one of them */
    bool hosts;  /* the volumes of services that share its network decide where it runs */
    bool sticky; /* spec_is_sticky */
    bool counts; /* a rule of placement depends on where the other copies are */
    bool roams;  /* a constraint asks for a region or a machine, so copies may run outside the masters' region */
};

/* ERR_INVALID: the text begins with the key as Compose has it, such as "deploy.update_config.order: ". The cron entry
 * and the zone are not looked at, because only the leader's host knows zones. */
int spec_read(const Conclave__Services__Spec *spec, struct policy *ret, struct err *err);
void policy_done(struct policy *policy);
/* Settles x-exclusive in a new specification. `stored` is the one that it replaces, or NULL. Older clients drop keys
 * that they do not know, so only `false` ends exclusiveness. That value itself is not stored. */
void spec_exclusive_settle(Conclave__Services__Spec *spec, const Conclave__Services__Spec *stored);

/* Returns the mount of that name, or NULL. */
const struct spec_mount *policy_mount(const struct policy *policy, const char *name);
/* Whether volumes or host paths may decide on the machine of a copy. */
static inline bool policy_has_home(const struct policy *policy) {
    return policy->mount_count > 0 || policy->hosts;
}

/* Writes the name of the volume that a stack's service has at an absolute path for which its file names none. */
void spec_anonymous_volume(const char *stack, const char *key, const char *path, size_t path_len,
                           char ret[VOLUME_NAME_MAX + 1]);
/* `paths` are VOLUMEs of a stack's image, joined by ':'. The second function gives each of them such a volume. */
bool spec_image_volumes_valid(const char *paths);
void policy_image_volumes_add(struct policy *policy, const Conclave__Services__Spec *spec, const char *paths);

/* A name is a DNS label in lower case. ERR_INVALID with the rule. */
int service_name_check(const char *name, struct err *err);
/* These two have the rules of Docker Compose for the names of a project and of its services. */
int stack_name_check(const char *name, struct err *err);
bool stack_key_valid(const char *key);

/* "node.attributes.rack != r9" in its parts. node.labels.KEY is what Swarm calls node.attributes.KEY. */
enum constraint_subject { CONSTRAINT_ATTRIBUTE, CONSTRAINT_HOSTNAME, CONSTRAINT_ID };
struct constraint {
    enum constraint_subject subject;
    bool equal;
    char key[128]; /* of an attribute */
    char value[256];
};
int constraint_read(const char *text, struct constraint *ret, struct err *err);
/* Reads only the subject, and its key. */
bool constraint_subject_read(const char *text, struct constraint *ret);

/* Returns the i-th of the further probes of a health check, as a check of its own without times. It borrows. */
Conclave__Services__Health spec_also_checked(const Conclave__Services__Health *check, size_t i);
/* Whether an HTTP status passes a readiness check. */
bool spec_status_passes(const Conclave__Services__Health *check, uint32_t status);

/* Tells a server from a setup step that is meant to exit, which has neither ports nor its own health check. */
static inline bool spec_is_server(const Conclave__Services__Spec *spec) {
    return spec->n_port_names || spec->n_public_ports || (spec->health && !spec->health->of_image);
}

#endif
