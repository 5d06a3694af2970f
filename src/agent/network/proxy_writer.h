/* SPDX-License-Identifier: Apache-2.0
 * Writes the proxy's file while this machine runs a copy of the proxy. The leader sends routes and certificates, and
 * the servers come from the topology. So the proxy follows failures like the virtual addresses do, with or without a
 * leader. */
#ifndef CONCLAVE_AGENT_NETWORK_PROXY_WRITER_H
#define CONCLAVE_AGENT_NETWORK_PROXY_WRITER_H

#include "agent/network/fabric.h"
#include "agent/network/topology.h"
#include "wire/overlay/proxy_file.h"

struct proxy_writer {
    struct err failure; /* of the last attempt to write the file; code 0: none */
    bool is_behind;     /* the file lacks a change of the topology or the routes */
    uint64_t version;   /* of the file (PROXY_VERSION_PATH_FORMAT); 0: this process has written none */
    /* private */
    bool is_pinned;    /* further writes keep that version */
    bool is_ambiguous; /* some have, so it no longer identifies the latest one */
    const struct fabric_options *options;
    bool active, cleared;
    bool owes_report; /* to the leader */
    struct buf parts[PROXY_FILE_PARTS], incoming[PROXY_FILE_PARTS];
    bool unsaved[PROXY_FILE_PARTS];
    uint64_t unconfirmed;  /* digest of the received certificates until their receipt is sent; 0: none */
    uint64_t written;      /* digest of the expanded routes in the file; 0: unknown */
    uint64_t reads_end_ms; /* by when the proxy should have read all writes so far */
};

void proxy_writer_init(struct proxy_writer *w, const struct fabric_options *options);
void proxy_writer_done(struct proxy_writer *w); /* The files stay. */
void proxy_writer_welcome(struct proxy_writer *w);
/* Takes a PROXY_FILE_PIECE frame. */
int proxy_writer_take(struct proxy_writer *w, const uint8_t *payload, size_t len, struct err *err);
/* Call it after each change of the topology, once all tasks of an earlier process have been added. */
void proxy_writer_follow(struct proxy_writer *w, const struct topology *p);
/* While the version is pinned, a proxy that has loaded it has the routes of that moment or later ones. */
void proxy_writer_pin(struct proxy_writer *w, bool pins);

#endif
