/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/services/prepared_puts.h"

#include <stdlib.h>

#include "base/check.h"
#include "scheduler/apply/services/apply_services.h"
#include "services/spec/stored_spec.h"

void prepared_put_make(const Conclave__Log__ServicePut *put, struct prepared_put *ret) {
    uint8_t packed[SPEC_PACKED_MAX];
    struct err err;
    *ret = (struct prepared_put){0};
    if (service_name_check(put->name, &err) || spec_read(put->spec, &ret->policy, &err)) {
        ret->fault = malloc(sizeof err);
        CHECK(ret->fault);
        *ret->fault = err;
        return;
    }
    bytes_set(&ret->spec, packed, conclave__services__spec__pack(put->spec, packed));
    ret->parsed = stored_spec_unpack(ret->spec.data, ret->spec.len);
    CHECK(ret->parsed);
    ingress_read(ret->parsed, &ret->ingress);
}

void prepared_put_done(struct prepared_put *put) {
    policy_done(&put->policy);
    bytes_done(&put->spec);
    stored_spec_free(put->parsed);
    ingress_done(&put->ingress);
    free(put->fault);
}

struct prepared_puts *prepared_puts_new(Conclave__Log__ServicePut *const *puts, size_t count) {
    if (count > SERVICE_PUTS_MAX) count = 0;
    struct prepared_puts *p = calloc(1, sizeof *p + count * sizeof *p->items);
    CHECK(p);
    p->puts = puts;
    p->count = count;
    return p;
}

bool command_is_prepared(const Conclave__Log__Command *command) {
    const Conclave__Log__SecretSet *secret = command->secret_set;
    return secret ? secret->update && secret->version > 1
                  : command->service_put_all && command->service_put_all->n_puts;
}

struct prepared_puts *prepared_puts_of(const struct state *state, const Conclave__Log__Command *command) {
    const Conclave__Log__ServicePutAll *all = command->service_put_all;
    if (!command_is_prepared(command)) return NULL;
    if (all) return prepared_puts_new(all->puts, all->n_puts);
    struct prepared_puts *p = prepared_puts_new(NULL, SERVICE_PUTS_MAX);
    p->secret = command->secret_set;
    p->state = state;
    return p;
}

bool prepared_puts_step(struct prepared_puts *p) {
    if (p->secret) return secret_follower_prepare(p);
    if (p->made < p->count) {
        prepared_put_make(p->puts[p->made], &p->items[p->made]);
        p->key_count += p->items[p->made++].ingress.count;
        return true;
    }
    if (!p->key_count || p->entered == p->count) return false;
    if (!p->keys) p->keys = ingress_keys_new(p->key_count);
    ingress_keys_add(p->keys, &p->items[p->entered++].ingress);
    return true;
}

void prepared_puts_free(struct prepared_puts *p) {
    if (!p) return;
    for (size_t i = 0; i < p->made; i++)
        prepared_put_done(&p->items[i]);
    ingress_keys_free(p->keys);
    free(p);
}
