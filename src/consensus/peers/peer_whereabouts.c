/* SPDX-License-Identifier: Apache-2.0 */
#include "consensus/peers/peer_whereabouts.h"

#include <string.h>

#include "net/address.h"

#define TEXTS 3u

bool peer_address_usable(const char *text) {
    struct address address;
    return strlen(text) < PEER_ADDRESS_MAX && address_parse(text, 0, 0, &address, NULL) == 0 &&
           strcmp(address.host, "0.0.0.0") != 0 && strcmp(address.host, "::") != 0;
}

size_t peer_whereabouts_encode(const struct peer_whereabouts *w, uint8_t ret[PEER_WHEREABOUTS_MAX]) {
    const char *const texts[TEXTS] = {w->peer, w->http, w->link};
    size_t at = sizeof w->dialled;
    store_u32(ret, w->dialled);
    for (unsigned i = 0; i < TEXTS; i++) {
        size_t len = strlen(texts[i]), terminators = TEXTS - i;
        if (at + len + terminators > PEER_WHEREABOUTS_MAX) len = 0;
        memcpy(ret + at, texts[i], len);
        ret[at + len] = '\0';
        at += len + 1;
    }
    return at;
}

void peer_whereabouts_decode(const uint8_t *data, size_t len, struct peer_whereabouts *ret) {
    char *const texts[TEXTS] = {ret->peer, ret->http, ret->link};
    size_t at = sizeof ret->dialled;
    *ret = (struct peer_whereabouts){.dialled = len < at ? 0 : load_u32(data)};
    for (unsigned i = 0; i < TEXTS && at < len && memchr(data + at, 0, len - at); i++) {
        const char *text = (const char *)data + at;
        size_t bytes = strlen(text) + 1;
        if (peer_address_usable(text)) memcpy(texts[i], text, bytes);
        at += bytes;
    }
}
