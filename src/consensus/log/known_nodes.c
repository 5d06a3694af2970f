/* SPDX-License-Identifier: Apache-2.0 */
#include "consensus/log/known_nodes.h"

#include <string.h>

#include "base/buf.h"
#include "base/crc32c.h"
#include "consensus/log/fault.h"

#define MAGIC      UINT64_C(0x314e4b4c434e4f43) /* "CONCLKN1" */
#define FORMAT     1u
#define CRC_AT     12u
#define FIRST_AT   64u
#define NODE_BYTES 16u
#define SLOTS      2u

_Static_assert(FIRST_AT + KNOWN_NODES_MAX * NODE_BYTES <= DISK_BLOCK, "all known nodes fit into a slot");

static void slot_encode(const struct known_nodes *p, uint8_t block[DISK_BLOCK]) {
    memset(block, 0, DISK_BLOCK);
    store_u64(block, MAGIC);
    store_u32(block + 8, FORMAT);
    memcpy(block + 16, p->identity.cluster_id, 16);
    store_u64(block + 32, p->identity.node_id);
    store_u64(block + 40, p->version);
    store_u32(block + 48, p->admitted);
    store_u32(block + 52, p->count);
    for (uint32_t i = 0; i < p->count; i++) {
        store_u64(block + FIRST_AT + NODE_BYTES * i, p->nodes[i].id);
        store_u64(block + FIRST_AT + NODE_BYTES * i + 8, p->nodes[i].directory);
    }
    store_u32(block + CRC_AT, crc32c(0, block, DISK_BLOCK));
}

static bool slot_decode(const uint8_t block[DISK_BLOCK], struct known_nodes *p) {
    uint8_t copy[DISK_BLOCK];
    memcpy(copy, block, sizeof copy);
    store_u32(copy + CRC_AT, 0);
    if (load_u64(block) != MAGIC || load_u32(block + 8) != FORMAT) return false;
    if (crc32c(0, copy, sizeof copy) != load_u32(block + CRC_AT)) return false;
    if (memcmp(block + 16, p->identity.cluster_id, 16) != 0 || load_u64(block + 32) != p->identity.node_id)
        return false;
    uint32_t count = load_u32(block + 52);
    if (count > KNOWN_NODES_MAX) return false;
    p->version = load_u64(block + 40);
    p->admitted = load_u32(block + 48) != 0;
    p->count = count;
    for (uint32_t i = 0; i < count; i++)
        p->nodes[i] = (struct known_node){.id = load_u64(block + FIRST_AT + NODE_BYTES * i),
                                          .directory = load_u64(block + FIRST_AT + NODE_BYTES * i + 8)};
    return true;
}

void known_nodes_encode(const struct known_nodes *p, uint8_t ret[KNOWN_NODES_FILE_BYTES]) {
    slot_encode(p, ret);
    memcpy(ret + DISK_BLOCK, ret, DISK_BLOCK);
}

static int file_make(struct known_nodes *p, struct err *err) {
    uint8_t both[SLOTS * DISK_BLOCK];
    known_nodes_encode(p, both);
    return disk_replace(p->disk, KNOWN_NODES_FILE, both, sizeof both, err);
}

static int write_both(struct known_nodes *p, struct err *err) {
    _Alignas(DISK_BLOCK) uint8_t block[DISK_BLOCK];
    p->version++;
    slot_encode(p, block);
    int rc = disk_write_sync(p->disk, KNOWN_NODES_FILE, 0, block, sizeof block, err);
    if (rc == 0) rc = disk_write_sync(p->disk, KNOWN_NODES_FILE, DISK_BLOCK, block, sizeof block, err);
    return rc;
}

int known_nodes_format(struct disk *disk, const struct identity *identity, struct err *err) {
    struct known_nodes p = {.disk = disk, .identity = *identity, .version = 1};
    return file_make(&p, err);
}

static int damaged(struct fault *ret, const char *text, struct err *err) {
    fault_set(ret, KNOWN_NODES_FILE, 0, "known_nodes", fault_remedy_newid, "%s", text);
    return fault_err(ret, err);
}

int known_nodes_read(struct disk *disk, const struct identity *identity, struct known_nodes *ret, bool *ret_repair,
                     struct fault *ret_fault, struct err *err) {
    uint8_t both[SLOTS * DISK_BLOCK];
    size_t n = 0;
    *ret = (struct known_nodes){.disk = disk, .identity = *identity};
    *ret_repair = false;
    ret_fault->file[0] = '\0';
    int rc = disk_read(disk, KNOWN_NODES_FILE, 0, both, sizeof both, &n, err);
    if (rc == ERR_NOT_FOUND) return damaged(ret_fault, "the file is missing", err);
    if (rc != 0) return rc;
    if (n != sizeof both) return damaged(ret_fault, "the file is too short", err);
    struct known_nodes b = *ret;
    bool a_ok = slot_decode(both, ret), b_ok = slot_decode(both + DISK_BLOCK, &b);
    if (!a_ok && !b_ok)
        return damaged(ret_fault, "both copies of the record are corrupt or belong to another data directory", err);
    if (!a_ok || !b_ok)
        fault_set(ret_fault, KNOWN_NODES_FILE, a_ok ? DISK_BLOCK : 0, "known_nodes", fault_remedy_repair, "%s",
                  "one of the record's two copies is corrupt, but the other is intact");
    *ret_repair = !a_ok || !b_ok || ret->version != b.version; /* or a change that was cut short */
    if (!a_ok) *ret = b;
    return 0;
}

int known_nodes_open(struct disk *disk, const struct identity *identity, struct known_nodes *ret, struct err *err) {
    struct fault fault;
    bool repair;
    int rc = known_nodes_read(disk, identity, ret, &repair, &fault, err);
    return rc == 0 && repair ? write_both(ret, err) : rc;
}

static bool is_member(uint64_t id, const uint64_t *members, unsigned n) {
    for (unsigned i = 0; i < n; i++)
        if (members[i] == id) return true;
    return false;
}

static void forget_others(struct known_nodes *p, const uint64_t *members, unsigned n) {
    uint32_t kept = 0;
    for (uint32_t i = 0; i < p->count; i++)
        if (is_member(p->nodes[i].id, members, n)) p->nodes[kept++] = p->nodes[i];
    p->count = kept;
}

int known_nodes_meet(struct known_nodes *p, uint64_t id, uint64_t directory, const uint64_t *members,
                     unsigned n_members, struct err *err) {
    for (uint32_t i = 0; i < p->count; i++) {
        if (p->nodes[i].id != id) continue;
        if (p->nodes[i].directory == directory) return 0;
        return err_set(err, ERR_FORBIDDEN, "this node ID is already registered to another data directory");
    }
    if (p->count == KNOWN_NODES_MAX) forget_others(p, members, n_members);
    if (p->count == KNOWN_NODES_MAX)
        return err_set(err, ERR_LIMIT, "the limit of %u known members has been reached", KNOWN_NODES_MAX);
    p->nodes[p->count++] = (struct known_node){.id = id, .directory = directory};
    int rc = write_both(p, err);
    if (rc != 0) p->count--; /* the node is refused, so nobody relies on it */
    return rc;
}

int known_nodes_admit(struct known_nodes *p, struct err *err) {
    if (p->admitted) return 0;
    p->admitted = true;
    return write_both(p, err);
}

unsigned known_nodes_needed(unsigned others) {
    return others == 0 ? 0 : others / 2 + 1;
}

bool known_nodes_any(struct disk *disk, const struct identity *identity) {
    struct known_nodes known;
    struct fault fault;
    struct err ignored;
    bool repair;
    return known_nodes_read(disk, identity, &known, &repair, &fault, &ignored) != 0 || known.count > 0;
}
