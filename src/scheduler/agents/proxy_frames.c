/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/agents/proxy_frames.h"

#include "scheduler/agents/private.h"
#include "scheduler/agents/proxy_receipts.h"
#include "services/spec/authority.h"
#include "wire/overlay/proxy_receipt.h"
#include "wire/protobuf.h"

#define PIECE_BYTES (256u << 10)
#define BACKLOG_MAX (1u << 20)
/* Every digest has this bit. The link's copy lacks it from the sending of a part until its receipt. */
#define CONFIRMED UINT64_C(1)

_Static_assert(CAPABILITY_SERVES_PROXY == CONCLAVE__LINK__CAPABILITY__SERVES_PROXY, "as in link.proto");

void link_proxy_file_take(struct link_proxy_file *file, const uint8_t *payload, size_t len, struct arena *arena) {
    const Conclave__Networks__ProxyFileHeld *held =
        protobuf_load(&conclave__networks__proxy_file_held__descriptor, payload, len, arena);
    if (held && held->n_digests == PROXY_RECEIPT_DIGESTS) {
        uint64_t *sent = &file->parts[PROXY_FILE_CERTIFICATES].digest;
        *sent = held->digests[PROXY_FILE_PARTS] == (*sent | CONFIRMED) ? *sent | CONFIRMED : *sent & ~CONFIRMED;
        return;
    }
    *file = (struct link_proxy_file){0};
    if (!held || held->n_digests < PROXY_FILE_PARTS) return;
    file->wanted = true;
    for (size_t i = 0; i < PROXY_FILE_PARTS; i++)
        file->parts[i].digest = held->digests[i];
}

/* Returns the number of bytes, or 0 if the link has failed. */
static size_t piece_send(struct agents *a, struct agent_link *l, uint32_t part, const struct buf *text) {
    Conclave__Networks__ProxyFilePiece piece = CONCLAVE__NETWORKS__PROXY_FILE_PIECE__INIT;
    uint64_t missing = l->networks.proxy.parts[part].missing;
    piece.part = part;
    piece.size = text->len;
    piece.offset = text->len - missing;
    piece.data = (ProtobufCBinaryData){missing < PIECE_BYTES ? missing : PIECE_BYTES, text->data + piece.offset};
    l->networks.proxy.parts[part].missing -= piece.data.len;
    int rc = agents_send(a, l->link, LINK_BULK, FRAME(PROXY_FILE_PIECE), &piece.base);
    if (a->out.len) explicit_bzero(a->out.data, a->out.len);
    return rc ? 0 : piece.data.len;
}

void agents_send_proxy_file(struct agents *a, uint32_t agent, const struct proxy_part parts[PROXY_FILE_PARTS],
                            int64_t *budget) {
    struct agent_link *l = agents_link_of(a, agent);
    if (!l || !l->link || !l->networks.proxy.wanted) return;
    struct link_proxy_file *file = &l->networks.proxy;
    for (uint32_t i = 0; i < PROXY_FILE_PARTS; i++) {
        if (!parts[i].digest) continue;
        if ((file->parts[i].digest | CONFIRMED) != parts[i].digest) {
            file->parts[i].missing = parts[i].text.len;
            file->parts[i].digest = parts[i].digest & ~CONFIRMED;
        }
        while (file->parts[i].missing && *budget > 0 && link_backlog(l->link) <= BACKLOG_MAX) {
            size_t sent = piece_send(a, l, i, &parts[i].text);
            if (!sent) return;
            *budget -= (int64_t)sent;
        }
    }
}

enum proxy_receipt agents_proxy_receipt(struct agents *a, uint32_t agent, uint64_t digest) {
    const struct agent_link *l = agents_link_of(a, agent);
    if (!l || !l->link) return RECEIPT_NO_LINK;
    if (!l->networks.proxy.wanted) return RECEIPT_NO_FILE_WANTED;
    const bool has_it = digest && l->networks.proxy.parts[PROXY_FILE_CERTIFICATES].digest == digest;
    return has_it ? RECEIPT_CONFIRMED : RECEIPT_AWAITED;
}
