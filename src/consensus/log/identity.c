/* SPDX-License-Identifier: Apache-2.0 */
#include "consensus/log/identity.h"

#include <inttypes.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#include "base/buf.h"
#include "base/check.h"
#include "base/crc32c.h"
#include "base/format.h"
#include "consensus/log/fault.h"
#include "consensus/log/known_nodes.h"
#include "consensus/log/snapshot_file.h"
#include "consensus/log/vote.h"
#include "consensus/log/wal_format.h"

#define MAGIC       UINT64_C(0x314449564c434e43) /* "CNCLVID1" */
#define CRC_AT      60u /* in every format the sum is the last four bytes of the file, over all before it */
#define VERSION_AT  8u  /* and magic and format are the first twelve */
#define FILE_LARGER 4096u
#define FLAGS_AT    56u
#define FLAG_JOINED 1u

static const struct format directory_format = {"the directory", "format", .oldest = 3, .newest = IDENTITY_FORMAT,
                                               .converted = 1};

void identity_encode(const struct identity *id, uint8_t bytes[IDENTITY_FILE_BYTES]) {
    memset(bytes, 0, IDENTITY_FILE_BYTES);
    store_u64(bytes, MAGIC);
    store_u32(bytes + VERSION_AT, IDENTITY_FORMAT);
    memcpy(bytes + 16, id->cluster_id, 16);
    store_u64(bytes + 32, id->node_id);
    store_u64(bytes + 40, id->created_ms);
    store_u64(bytes + 48, id->directory);
    store_u32(bytes + FLAGS_AT, id->joined ? FLAG_JOINED : 0);
    store_u32(bytes + CRC_AT, crc32c(0, bytes, CRC_AT));
}

struct census {
    bool data;     /* log or snapshot files */
    bool vote;     /* a vote file */
    bool identity; /* the file itself */
};

static void census_take(void *data, const char *name) {
    struct census *c = data;
    struct snapshot_id id;
    uint64_t seq;
    if (wal_segment_name_parse(name, &seq) || wal_spare_name_parse(name, &seq) || snapshot_name_parse(name, &id))
        c->data = true;
    if (strcmp(name, VOTE_FILE) == 0) c->vote = true;
    if (strcmp(name, IDENTITY_FILE) == 0) c->identity = true;
}

static int damaged(uint64_t offset, const char *text, struct err *err) {
    struct fault fault;
    fault_set(&fault, IDENTITY_FILE, offset, "identity", fault_remedy_newid, "%s", text);
    return fault_err(&fault, err);
}

/* A directory without an identity is pristine, unless it has data or a used vote file. A vote file that is as
 * vote_format left it, or was damaged while it was made, does not count: identity_format replaces it. */
static int missing(struct disk *disk, const struct census *c, struct err *err) {
    bool used = c->data;
    if (!used && c->vote) {
        uint8_t block[DISK_BLOCK];
        size_t n = 0;
        int rc = disk_read(disk, VOTE_FILE, 0, block, sizeof block, &n, err);
        if (rc != 0) return rc;
        used = n != sizeof block || load_u64(block + 40) != 1;
    }
    if (used) return damaged(0, "the file is missing, but the directory contains data", err);
    return err_set(err, ERR_NOT_FOUND, "no master data found in this directory");
}

/* Reads the file, whether the directory is finished or not. */
static int identity_look(struct disk *disk, struct identity *ret, struct err *err) {
    struct census census = {0};
    uint8_t bytes[FILE_LARGER];
    size_t n;
    int rc = disk_list(disk, census_take, &census, err);
    if (rc != 0) return rc;
    if (!census.identity) return missing(disk, &census, err);
    rc = disk_read(disk, IDENTITY_FILE, 0, bytes, sizeof bytes, &n, err);
    if (rc != 0) return rc;
    if (n < 20 || load_u64(bytes) != MAGIC) return damaged(0, "invalid identity file", err);
    if (load_u32(bytes + n - 4) != crc32c(0, bytes, n - 4)) return damaged(n - 4, "checksum mismatch", err);
    rc = format_check(&directory_format, load_u32(bytes + VERSION_AT), err);
    if (rc != 0) return rc;
    if (n != IDENTITY_FILE_BYTES) return damaged(0, "invalid file size", err);
    memcpy(ret->cluster_id, bytes + 16, 16);
    ret->node_id = load_u64(bytes + 32);
    ret->created_ms = load_u64(bytes + 40);
    ret->directory = load_u64(bytes + 48);
    ret->joined = (load_u32(bytes + FLAGS_AT) & FLAG_JOINED) != 0;
    return 0;
}

bool identity_unfinished(struct disk *disk, struct fault *ret_fault) {
    uint64_t size;
    struct err none;
    if (disk_size(disk, IDENTITY_UNFINISHED, &size, &none) != 0) return false;
    fault_set(ret_fault, IDENTITY_UNFINISHED, 0, "unfinished", fault_remedy_again, "%s",
              "the command that created this directory was interrupted");
    return true;
}

int identity_read(struct disk *disk, struct identity *ret, struct err *err) {
    struct fault fault;
    if (identity_unfinished(disk, &fault)) return fault_err(&fault, err);
    return identity_look(disk, ret, err);
}

static void hex16(const uint8_t bytes[16], char ret[33]) {
    for (unsigned i = 0; i < 16; i++)
        (void)snprintf(ret + (size_t)2 * i, 3, "%02x", bytes[i]);
}

int identity_check(struct disk *disk, const struct identity *want, struct err *err) {
    struct identity found;
    int rc = identity_read(disk, &found, err);
    if (rc != 0) return rc;
    if (memcmp(found.cluster_id, want->cluster_id, 16) != 0) {
        char is[33], should[33];
        hex16(found.cluster_id, is);
        hex16(want->cluster_id, should);
        return err_set(err, ERR_INVALID,
                       "the directory belongs to cluster %s, not to %s: use a separate directory for this node", is,
                       should);
    }
    if (found.node_id != want->node_id)
        return err_set(err, ERR_INVALID,
                       "the directory belongs to node %" PRIu64 ", not to node %" PRIu64
                       ": use a separate directory for this node",
                       found.node_id, want->node_id);
    return 0;
}

int identity_format(struct disk *disk, const struct identity *identity, struct err *err) {
    struct identity found;
    uint8_t bytes[IDENTITY_FILE_BYTES];
    CHECK(identity->node_id != 0 && identity->directory != 0);
    int rc = identity_look(disk, &found, err);
    if (rc == 0) return err_set(err, ERR_EXISTS, "the directory already belongs to node %" PRIu64, found.node_id);
    if (rc != ERR_NOT_FOUND) return rc;
    rc = vote_format(disk, identity, err);
    if (rc == 0) rc = known_nodes_format(disk, identity, err);
    if (rc != 0) return rc;
    identity_encode(identity, bytes);
    return disk_replace(disk, IDENTITY_FILE, bytes, sizeof bytes, err);
}
