/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/node/master_zones.h"

#include "base/clock.h"

/* A note is this byte and the name. No protobuf message starts with it, so older masters discard the note. */
#define NOTE_MARK 7
#define SEND_MS   1000

void master_zones_tick(struct leader *lead, uint64_t now_ms) {
    if (now_ms < lead->zones->send_ms) return;
    lead->zones->send_ms = now_ms + SEND_MS;
    uint8_t note[1 + DOMAIN_NAME_BYTES] = {NOTE_MARK};
    memcpy(note + 1, lead->config->domain.zone, DOMAIN_NAME_BYTES);
    struct replica_status status;
    replica_status(lead->replica, &status);
    for (unsigned i = 0; i < status.peer_count; i++)
        if (status.peers[i].id != status.node_id)
            replica_note(lead->replica, status.peers[i].id, note, 1 + strlen(lead->config->domain.zone));
}

/* A new master reuses the least recently updated entry. */
static struct master_zone *entry_for(struct master_zones *zones, uint64_t id) {
    struct master_zone *oldest = zones->peers;
    for (unsigned i = 0; i < REPLICA_MEMBERS_MAX; i++) {
        if (zones->peers[i].id == id) return &zones->peers[i];
        if (zones->peers[i].received_ms < oldest->received_ms) oldest = &zones->peers[i];
    }
    return oldest;
}

bool master_zones_receive(struct master_zones *zones, uint64_t id, const uint8_t *data, size_t len) {
    if (len == 0 || data[0] != NOTE_MARK) return false;
    struct master_zone *entry = entry_for(zones, id);
    *entry = (struct master_zone){.id = id, .received_ms = clock_mono_ms()};
    if (len <= sizeof entry->name) memcpy(entry->name, data + 1, len - 1);
    if (!domain_name_valid(entry->name)) entry->name[0] = '\0';
    return true;
}

const char *master_zone(const struct leader *lead, uint64_t id) {
    const char *name = id == lead->config->replica.node_id ? lead->config->domain.zone : "";
    for (unsigned i = 0; lead->zones && i < REPLICA_MEMBERS_MAX; i++)
        if (lead->zones->peers[i].id == id) name = lead->zones->peers[i].name;
    return strcmp(name, DOMAIN_UNNAMED) != 0 ? name : "";
}

bool master_zone_is_reported(const struct leader *lead, uint64_t id) {
    for (unsigned i = 0; lead->zones && i < REPLICA_MEMBERS_MAX; i++)
        if (lead->zones->peers[i].id == id) return true;
    return id == lead->config->replica.node_id;
}
