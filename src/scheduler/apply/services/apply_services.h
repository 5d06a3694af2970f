/* SPDX-License-Identifier: Apache-2.0
 * What the apply functions of services share. A file calls only those below it:
 *
 *   apply_secret.c    secrets and configs are set and removed
 *   apply_edit.c      several services change in one command
 *   apply_service.c   what operators want of a service or job
 *   apply_job.c       runs
 *   apply_step.c      the steps of the planner
 *   apply_desired.c   services remember what was wanted of them
 *   apply_copy.c      copies begin, turn healthy and end; updates fail
 *   apply_lock.c      exclusive copies take their locks, and lose them
 *   apply_build.c     versions learn the digests of their images
 *   apply_network.c   services, copies and machines get addresses
 *   apply_ingress.c   public ports and host names keep their one owner
 *   apply_sums.c      sums over all services
 *   apply_home.c      slots claim their volumes */
#ifndef CONCLAVE_SCHEDULER_APPLY_SERVICES_APPLY_SERVICES_H
#define CONCLAVE_SCHEDULER_APPLY_SERVICES_APPLY_SERVICES_H

#include <string.h>

#include "scheduler/apply/apply.h"
#include "scheduler/state/services/prepared_puts.h"
#include "scheduler/state/services/service_change.h"
#include "scheduler/state/services/service_steps.h"

/* Returns the role that the service has after the put. */
static inline const char *put_role(const struct state *state, const Conclave__Log__ServicePut *c) {
    const struct service *known = state_service_by_name(state, c->name);
    return known ? service_role(state, known) : c->role ? c->role : "*";
}

/* Only then can a network span too many machines. */
static inline bool networks_are_bounded(const struct state *state) {
    return slab_count(&state->agents) > NETWORK_MACHINES_MAX;
}

struct ingress_request { /* a command gives a service of that role this specification */
    const char *role;
    const Conclave__Services__Spec *spec; /* NULL: none, or a contested one */
    const struct ingress *ingress;        /* of that specification */
};

static inline bool spec_equal(struct bytes a, struct bytes b) {
    return a.len == b.len && memcmp(a.data, b.data, a.len) == 0;
}

/* ---- apply_secret.c ---- */
/* Prepares the next service that follows p->secret. Returns false if there is none. */
bool secret_follower_prepare(struct prepared_puts *p);
/* Uses what has been prepared of versions that are still wanted, and makes the rest. `prepared` may be NULL. */
enum outcome_code prepared_secret_apply(struct apply *a, const Conclave__Log__SecretSet *c,
                                        struct prepared_puts *prepared);

/* ---- apply_edit.c ---- */
enum outcome_code prepared_puts_apply(struct apply *a, const Conclave__Log__ServicePutAll *c,
                                      struct prepared_puts *prepared);

/* ---- apply_service.c ---- */
/* Judges the puts as one. `requests` has been surveyed, and begins with theirs. */
enum outcome_code puts_judge(struct apply *a, const struct prepared_puts *prepared,
                             const struct ingress_request *requests);
/* Applies a put that puts_judge has passed. */
enum outcome_code put_apply(struct apply *a, const Conclave__Log__ServicePut *c, struct prepared_put *prepared);
/* Updates the service to what stored_spec_with_secret has made of its wanted specification. It takes `parsed` and
 * `spec` over. */
void service_respecify(struct apply *a, const struct service *service, Conclave__Services__Spec *parsed,
                       struct bytes spec);

/* ---- apply_desired.c ---- */
/* Records the desired states that this command has set, and those that are reached. state_apply calls it after
 * copies_follow. */
void deployments_follow(struct apply *a);
/* The same for a service that has only lost slots. */
void deployment_settle(struct state *state, const struct service *service);

/* ---- apply_job.c ---- */
/* Adds a run that an operator asked for. The state has space for it. */
void job_run_now(struct apply *a, const struct service *job);

/* ---- apply_copy.c ---- */
/* Raises the service's revision and returns the service. Commands planned for an older revision then have no effect. */
struct service *service_revise(struct apply *a, uint64_t number);
/* The service, which is being changed, enters a phase. */
void service_phase_set(struct apply *a, struct service *service, enum service_phase phase);
/* The update fails: the service returns to its previous version, or pauses. `task` may be 0. */
void update_fail(struct apply *a, const struct service *service, uint64_t task, const char *why);
/* Changes the wanted version. Leaving an unfinished change to a global version also restores the count. */
void service_version_set(const struct state *state, struct service *service, uint64_t number);
/* Returns to the previous version after BUILD_NEEDLESS. */
void update_cancel(struct apply *a, uint64_t number);

/* If the copy is unreachable, it is lost at the end of this command, and killed when its machine returns. */
void copy_give_up(struct apply *a, uint64_t task);
/* Takes a lost copy out of discovery if it cannot serve any more. */
void copy_unlist(struct apply *a, const struct task *task);
/* Whether a launch for an inner framework is still wanted, on this agent. */
bool copy_wanted(const struct state *state, const Conclave__Log__Accept *accept,
                 const Conclave__Log__TaskLaunch *launch);
void copy_launched(struct apply *a, const Conclave__Log__CopyOf *of, const struct task *task);
/* Updates the slots whose tasks the command has changed. state_apply calls it after every command. */
void copies_follow(struct apply *a);

/* ---- apply_lock.c ---- */

/* The slot's new copy takes the slot's lock, if it is exclusive. */
void slot_lock_take(struct apply *a, const struct slot *slot, const struct task *task);
/* The task's own agent has reported this as its latest state. An end that the agent has seen frees its lock. */
void lock_report_take(struct apply *a, const struct task *task, uint32_t latest);

/* ---- apply_build.c ---- */
enum build_verdict {
    BUILD_FINE,
    BUILD_WRONG,   /* the copy has another build than its version */
    BUILD_NEEDLESS /* the update was to bring a new build, and there is none */
};
/* Gives the slot's version the VOLUMEs for which its copy has ended. True: that was the cause, so it is no failure. */
bool build_volumes_take(struct apply *a, const struct slot *slot, const struct task *task);
/* Gives the version of the slot's copy the digest that the copy reports, unless it has one. */
enum build_verdict build_report_take(struct apply *a, const struct slot *slot, const struct task *task);
/* Sets the digest of a version that lacks one. `slot` is the slot for which the image was pulled. */
enum build_verdict build_pin(struct apply *a, const struct version *version, const struct slot *slot,
                             const char *digest);

/* ---- apply_network.c ---- */
/* These three refuse, or return OUTCOME_OK. The specification must have been checked. */
enum outcome_code network_size_check(struct apply *a, const char *name, const char *role,
                                     const Conclave__Services__Spec *spec, uint32_t count);
enum outcome_code network_put_check(struct apply *a, const Conclave__Log__ServicePut *c, const struct ingress *ingress,
                                    const struct service *known);
/* *addresses counts those that the command's puts need. */
enum outcome_code network_address_check(struct apply *a, const Conclave__Log__ServicePut *c, uint64_t *addresses);
/* Both give an address if the version is on a network. The checks have seen that there is one. */
void service_address_give(struct apply *a, const Conclave__Log__ServicePut *c);
void copy_address_give(struct apply *a, const struct slot *slot, const struct task *task);
/* The service is about to be dropped. If it is the last of its stack, the stack's virtual addresses go too. */
void service_addresses_release(struct apply *a, const struct service *service);
/* Refuses the configuration, or gets ready for it. Nothing may refuse it afterwards. */
enum outcome_code network_config_take(struct apply *a, const struct config_record *next);

/* ---- apply_ingress.c ---- */

/* These two refuse, or return OUTCOME_OK. The first compares with the state, and the second with the puts before. */
enum outcome_code public_ports_check(struct apply *a, const char *name, const char *role,
                                     const Conclave__Services__Spec *spec, const struct ingress *ingress);
enum outcome_code ingress_puts_check(struct apply *a, const struct prepared_puts *prepared, size_t i);
/* A table with space for so many public ports and host names. */
struct ingress_keys *ingress_keys_new(size_t count);
void ingress_keys_add(struct ingress_keys *keys, const struct ingress *ingress);
void ingress_keys_free(struct ingress_keys *keys); /* may be NULL */
/* Takes the specification out of each request that may clash with the state or with a request before it. One that stays
 * may be made a->uncontested, which spares it those two comparisons. `keys` is NULL, or has the keys of all requests
 * and has served no other survey. */
void ingress_survey(const struct state *state, struct ingress_request *requests, size_t count,
                    struct ingress_keys *keys);

/* ---- apply_sums.c ---- */

struct role_sum {
    int64_t services, copies;
};

/* A command that changes several services names each before it changes it. */
void sums_subject_set(struct apply *a, const char *name);
/* Returns the copies that the role's other services want on the network, if networks_are_bounded. */
uint64_t sums_others_on_network(struct apply *a, const char *name, const char *role, const char *network);
/* The role has a bound of services or of copies. Those below it count too. */
struct role_sum sums_of_role(struct apply *a, const struct role *role);
void sums_done(struct apply *a);

/* ---- apply_home.c ---- */
/* The slot's new copy writes its volumes on that agent. Those that have no record get one. */
void slot_bind(struct apply *a, const struct slot *slot, const struct task *task);
/* The slot's copy runs, so its directories exist. */
void slot_volumes_made(struct apply *a, const struct slot *slot, const struct task *task);
/* Takes STEP_pin for a slot that is being changed. */
void slot_pin(struct apply *a, struct slot *slot);

/* ---- apply_paths.c (state/volumes/host_paths.h) ---- */
/* A new version takes over what the one before it knows of host paths. `before` may be NULL. */
void version_paths_inherit(struct version *version, const struct version *before);
/* The service was put or scaled. `renewed`: it has a new version. Returns whether that has changed anything. */
bool service_paths_settle(struct apply *a, const struct service *service, bool renewed);
/* Follows what the status of the slot's copy says of its host paths. */
void slot_paths_follow(struct apply *a, const struct slot *slot, const struct task *task);

/* Gives the wanted version to each slot of a stopped service that has no copy. */
void idle_slots_retarget(struct apply *a, const struct service *service);

/* Takes a copy out of discovery. Returns the cluster time at which it is killed, or 0 for a task that is not one. */
uint64_t copy_withdraw(struct apply *a, const struct task *copy);

#endif
