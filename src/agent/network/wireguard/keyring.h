/* SPDX-License-Identifier: Apache-2.0
 * The directory agent/network/wireguard encrypts the tunnel. It has no cryptography of its own:
 *
 *   keyring     this agent's keys
 *   device      makes the device, in the kernel if that can, and tells it its key and its peers
 *   userspace   starts wireguard-go for a kernel that cannot
 *
 * A private key is only in the file meta/wireguard and in the device. After a change the keyring also has the former
 * key, which stays in use until the peers are told of the new one. */
#ifndef CONCLAVE_AGENT_NETWORK_WIREGUARD_KEYRING_H
#define CONCLAVE_AGENT_NETWORK_WIREGUARD_KEYRING_H

#include "base/err.h"
#include "wire/overlay/layout.h"

struct key_pair { /* All zeros: there is none. */
    uint8_t private_key[TUNNEL_KEY_BYTES], public_key[TUNNEL_KEY_BYTES];
};

struct keyring {
    struct key_pair newest, former;
    uint32_t generation; /* the setting key_generation for which `newest` was made */
};

/* Leaves the keyring empty if the file is missing or damaged, because a new key does as well. */
void keyring_load(struct keyring *k, int meta_fd);
/* Makes a new key and stores it. `former` is the key to keep beside it, or NULL. After an error nothing has changed. */
int keyring_renew(struct keyring *k, int meta_fd, uint32_t generation, const struct key_pair *former, struct err *err);
/* Forgets the former key, also on the disk. After an error nothing has changed. */
int keyring_retire(struct keyring *k, int meta_fd, struct err *err);

#endif
