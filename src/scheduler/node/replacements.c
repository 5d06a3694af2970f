/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/node/replacements.h"

#include <string.h>

#include "base/hash.h"
#include "scheduler/state/services/services.h"
#include "scheduler/state/sites/certificates.h"

/* A command causes further commands, such as steps and task reports. Each can take whole blocks of the log. */
#define REQUEST_OVERHEAD_BYTES (32u << 10)
#define LAUNCH_OVERHEAD_BYTES  (64u << 10)

/* Each kind is admitted until its role has spent this many quarters of the allowance. A crash loop therefore cannot
 * block a restart, and an accepted restart has space left to replace the copies that it stops. */
enum kind { KIND_NONE = 0, KIND_RELAUNCH = 1, KIND_REQUEST = 2, KIND_ROLLOUT = 4 };

struct replacement {
    enum kind kind;
    size_t account;
    uint64_t bytes;
};

static size_t account_of(const char *role) {
    return hash64_of(role, strcspn(role, "/")) % REPLACEMENT_ACCOUNTS;
}

static struct replacement of_service(const struct state *state, const struct service *service, enum kind kind,
                                     uint64_t bytes) {
    if (!service || service->job) return (struct replacement){0};
    return (struct replacement){kind, account_of(service_role(state, service)), bytes};
}

static struct replacement of_put(const struct state *state, const Conclave__Log__ServicePut *put) {
    const struct service *service = state_service_by_name(state, put->name);
    if (!service || (put->has_count && put->count > service->count)) return (struct replacement){0};
    return of_service(state, service, KIND_REQUEST, REQUEST_OVERHEAD_BYTES);
}

static struct replacement of_puts(const struct state *state, const Conclave__Log__ServicePutAll *all) {
    struct replacement first = {0};
    for (size_t i = 0; i < all->n_puts; i++) {
        const struct replacement one = of_put(state, all->puts[i]);
        if (i == 0) first = one;
        if (one.kind == KIND_NONE || one.account != first.account) return (struct replacement){0};
    }
    return first;
}

/* A service that was stopped to free the disk gets its first slot back, so that the remedy does not cause an outage. */
static struct replacement of_growth(const struct state *state, const Conclave__Log__ServiceStep *steps) {
    const struct service *service = state_service_by_name(state, steps->name);
    if (!service || service->slot_count > 0) return (struct replacement){0};
    return of_service(state, service, KIND_ROLLOUT, REQUEST_OVERHEAD_BYTES);
}

/* Only the planner launches copies, and it launches one per command. Any other slot that never had a copy is new
 * work. */
static struct replacement of_accept(const struct state *state, const Conclave__Log__Accept *accept) {
    const Conclave__Log__TaskLaunch *launch = accept_next(accept, &(struct accept_walk){0});
    const struct slot *slot = launch && launch->copy_of ? state_slot(state, launch->copy_of->slot) : NULL;
    if (!slot || !(slot->task || slot->old_task || slot->end0 || slot_position(slot) == 1))
        return (struct replacement){0};
    const struct service *service = state_service(state, slot->service);
    bool has_exited = !slot->replace_ms && (slot->failures || service->cycles);
    return of_service(state, service, has_exited ? KIND_RELAUNCH : KIND_ROLLOUT, LAUNCH_OVERHEAD_BYTES);
}

/* A site would go down with its expiring certificate. The record that it replaces takes about as much of the state. */
static struct replacement of_certificate(const struct state *state, const Conclave__Log__CertificateSet *set) {
    if (!state_certificate(state, set->name)) return (struct replacement){0};
    return (struct replacement){KIND_REQUEST, account_of(set->role), REQUEST_OVERHEAD_BYTES};
}

static struct replacement replacement_of(const struct state *state, const struct command *command) {
    const Conclave__Log__Command *m = command->message;
    struct replacement ret = {0};
    if (m->accept) ret = of_accept(state, m->accept);
    if (m->service_step) ret = of_growth(state, m->service_step);
    if (m->deployment_submit) /* Its steps are admitted on their own. */
        ret = (struct replacement){KIND_REQUEST, account_of(m->deployment_submit->role), 0};
    if (m->service_put) ret = of_put(state, m->service_put);
    if (m->service_put_all) ret = of_puts(state, m->service_put_all);
    if (m->service_restart)
        ret = of_service(state, state_service_by_name(state, m->service_restart->name), KIND_REQUEST,
                         REQUEST_OVERHEAD_BYTES);
    if (m->certificate_set) ret = of_certificate(state, m->certificate_set);
    if (ret.kind != KIND_NONE) ret.bytes += conclave__log__command__get_packed_size(m);
    return ret;
}

bool replacements_admit(const struct replacements *r, const struct state *state, const struct command *command,
                        uint64_t segment_bytes) {
    const struct replacement one = replacement_of(state, command);
    uint64_t own = r->spent[one.account], others = r->total - own, shared = segment_bytes / 2;
    if (one.kind == KIND_NONE || others >= shared) return false;
    uint64_t allowance = (shared - others) / 4;
    return own + one.bytes <= allowance / 4 * one.kind;
}

void replacements_charge(struct replacements *r, const struct state *state, const struct command *command) {
    const struct replacement one = replacement_of(state, command);
    r->spent[one.account] += one.bytes;
    r->total += one.bytes;
}
