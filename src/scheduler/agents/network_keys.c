/* SPDX-License-Identifier: Apache-2.0
 * The agents' keys for WireGuard. An agent says which key it has and whether it can encrypt, and the leader orders a
 * new key when the setting key_generation has changed. networks.c brings the key into the agent's blocks. */
#include <string.h>

#include "scheduler/agents/agent_condition.h"
#include "scheduler/agents/private.h"
#include "scheduler/state/networks.h"
#include "wire/protobuf.h"

_Static_assert(CAPABILITY_KNOWS_ENCRYPTION == CONCLAVE__LINK__CAPABILITY__KNOWS_ENCRYPTION &&
                   CAPABILITY_ENCRYPTS == CONCLAVE__LINK__CAPABILITY__ENCRYPTS,
               "as in link.proto");
_Static_assert(sizeof((struct link_key *)NULL)->bytes == TUNNEL_KEY_BYTES, "a link holds a whole key");

/* Without TLS anybody on the path could put in a key of their own. */
void agents_key_take(struct agents *a, struct agent_link *l, const uint8_t *payload, size_t len, struct arena *arena) {
    struct link_key *key = &l->networks.key;
    ProtobufCMessage *message = NULL;
    int rc = protobuf_parse(&conclave__networks__key_held__descriptor, payload, len, 0, arena, &message, NULL);
    const Conclave__Networks__KeyHeld *held = (Conclave__Networks__KeyHeld *)message;
    if (rc || (held->has_key && held->key.len != TUNNEL_KEY_BYTES)) {
        agents_refuse(a, l, "invalid WireGuard key", false);
        return;
    }
    bool trusted = a->lead->config->tls.cert && *a->lead->config->tls.cert;
    const char *lack = held->has_key && !trusted ? "its connection to the masters does not use TLS" : held->lack;
    uint64_t before = l->capabilities;
    bool first = !key->reported;
    *key = (struct link_key){.reported = true, .generation = held->generation};
    if (held->has_key && trusted) memcpy(key->bytes, held->key.data, sizeof key->bytes);
    printable_copy(key->lack, sizeof key->lack, lack ? lack : "");
    l->capabilities |= CAPABILITY_KNOWS_ENCRYPTION | CAPABILITY_ENCRYPTS;
    if (lack) l->capabilities &= ~(uint64_t)CAPABILITY_ENCRYPTS;
    if (l->capabilities != before) agents_link_due(a, l, DUE_VOLUMES); /* The inventory has the capabilities. */
    if (first) agents_key_serve(a, l);
    agents_networks_serve(a, l);
}

/* An agent that was welcomed below the level has not reported, and takes the order as the question. */
void agents_key_serve(struct agents *a, struct agent_link *l) {
    const struct config_record *config = state_config(a->lead->state);
    struct link_key *key = &l->networks.key;
    if (config->level < ENCRYPTION_LEVEL || !l->link || !(l->capabilities & CAPABILITY_KNOWS_ENCRYPTION)) return;
    if (key->reported && (key->generation == config->key_generation || !tunnel_key_is_set(key->bytes))) return;
    Conclave__Networks__KeyOrder order = CONCLAVE__NETWORKS__KEY_ORDER__INIT;
    order.generation = key->generation = config->key_generation;
    (void)agents_send(a, l->link, LINK_BULK, FRAME(NETWORK_KEY_ORDER), &order.base);
}

bool agents_cannot_encrypt(const struct agent_link *l) {
    return !(l->capabilities & CAPABILITY_KNOWS_ENCRYPTION) || *l->networks.key.lack;
}

void agents_key_alarms(const struct agents *a, const struct agents_census *census, struct alarms *ret) {
    const struct state *state = a->lead->state;
    char host[64];
    if (!state_config(state)->encryption || !census->cannot_encrypt) return;
    const struct agent *agent = state_agent(state, census->first_cannot_encrypt);
    const struct agent_link *first = agents_link_here(a, census->first_cannot_encrypt);
    if (!agent || !first || !agents_cannot_encrypt(first)) return; /* The census is older. */
    printable_copy(host, sizeof host, agent->hostname);
    bool old = !(first->capabilities & CAPABILITY_KNOWS_ENCRYPTION);
    alarms_add(ret, ALARM_NETWORK_CANNOT_ENCRYPT, 0,
               old ? "upgrade Conclave on the affected machine"
                   : "fix the reported cause; you do not need to restart the agent after modprobe wireguard or apt "
                     "install wireguard-go",
               "%s%s join networks or publish ports because %s", host,
               census->cannot_encrypt > 1 ? " and others cannot" : " cannot",
               old ? "its agent is too old to support encryption" : first->networks.key.lack);
}
