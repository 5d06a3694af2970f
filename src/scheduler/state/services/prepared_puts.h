/* SPDX-License-Identifier: Apache-2.0
 * The work on a command's puts that needs no state: each specification is checked, packed, and made into what its
 * version keeps. It can be done in steps before the command is applied, and it decides nothing by itself. The
 * specifications that a new version of a secret gives to its services are prepared likewise. Pure; the code is in
 * apply/services/prepared_puts.c. */
#ifndef CONCLAVE_SCHEDULER_STATE_SERVICES_PREPARED_PUTS_H
#define CONCLAVE_SCHEDULER_STATE_SERVICES_PREPARED_PUTS_H

#include "scheduler/state/services/services.h"
#include "services/spec/ingress.h"

struct prepared_put { /* applying the put takes these over */
    struct policy policy;
    struct bytes spec;
    Conclave__Services__Spec *parsed; /* stored_spec.h */
    struct ingress ingress;
    struct err *fault;         /* NULL: the name and the specification are valid */
    uint64_t service, version; /* for a secret, which fills only `spec` and `parsed`: what they were made of */
};

void prepared_put_make(const Conclave__Log__ServicePut *put, struct prepared_put *ret);
void prepared_put_done(struct prepared_put *put);

struct prepared_puts {
    struct queue link; /* for its owner */
    Conclave__Log__ServicePut *const *puts;
    size_t count;                           /* 0 if the command has too many */
    size_t made, entered;                   /* puts that have been prepared, and whose keys are in `keys` */
    size_t key_count;                       /* of those that have been prepared */
    struct ingress_keys *keys;              /* for one survey */
    const Conclave__Log__SecretSet *secret; /* NULL: it is of puts */
    const struct state *state;              /* for the secret */
    struct prepared_put items[];
};

/* The puts are borrowed. */
struct prepared_puts *prepared_puts_new(Conclave__Log__ServicePut *const *puts, size_t count);
/* Returns NULL if the command has nothing to prepare. It and the state are borrowed. The state may change later. */
struct prepared_puts *prepared_puts_of(const struct state *state, const Conclave__Log__Command *command);
bool command_is_prepared(const Conclave__Log__Command *command); /* whether that would return one */
/* Does the work of about one put. Returns false if none was left. */
bool prepared_puts_step(struct prepared_puts *p);
void prepared_puts_free(struct prepared_puts *p); /* may be NULL */

/* These are state_apply and service_puts_judge for puts whose preparation has begun. They finish it, and use it up.
 * For the first, `prepared` is NULL or comes from prepared_puts_of. */
int state_apply_prepared(struct state *state, uint64_t index, uint32_t n, const struct command *command,
                         struct prepared_puts *prepared, struct outcome *outcome, struct effects *effects,
                         struct err *err);
enum outcome_code prepared_puts_judge(const struct state *state, struct prepared_puts *prepared, struct outcome *ret);

#endif
