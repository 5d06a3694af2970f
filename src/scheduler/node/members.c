/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/node/members.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/crc32c.h"
#include "scheduler/node/master_zones.h"
#include "scheduler/node/voters.h"

#define LOOK_MS  200u   /* between two looks at the configuration */
#define SWEEP_MS 10000u /* a record without a member belongs to one that is being added, or that never joined */

struct members {
    struct leader *lead;
    struct voters voters;
    bool changing;      /* a call that changes them is under way */
    uint64_t announced; /* the configuration that agents know */
    uint32_t addresses; /* a checksum of the members' addresses that they know */
    uint64_t look_ms, sweep_ms;
};

int members_new(struct leader *lead, struct members **ret) {
    struct members *members = calloc(1, sizeof *members);
    if (!members) return ERR_NOMEM;
    members->lead = lead;
    members->voters = (struct voters){.lead = lead, .members = members};
    *ret = members;
    return 0;
}

void members_free(struct members *members) {
    free(members);
}

bool members_change_begin(struct members *members) {
    if (members->changing) return false;
    members->changing = true;
    return true;
}

void members_change_end(struct members *members) {
    members->changing = false;
}

bool members_changing(const struct members *members) {
    return members->changing;
}

static void address_guess(const char *peer, uint16_t port, char ret[REPLICA_ADDRESS_MAX]) {
    struct address address;
    char text[ADDRESS_TEXT_MAX];
    ret[0] = '\0';
    if (address_parse(peer, 0, 0, &address, NULL) != 0) return;
    address.port = port;
    const char *out = address_format(&address, text);
    if (strlen(out) < REPLICA_ADDRESS_MAX) memcpy(ret, out, strlen(out) + 1);
}

static void text_take(const char *text, char ret[REPLICA_ADDRESS_MAX]) {
    *(char *)mempcpy(ret, text, strnlen(text, REPLICA_ADDRESS_MAX - 1)) = '\0';
}

unsigned members_view(const struct leader *lead, const struct replica_status *status,
                      struct member_view ret[REPLICA_MEMBERS_MAX]) {
    const struct leader_record *leader = state_leader(lead->state);
    for (unsigned i = 0; i < status->peer_count; i++) {
        const struct replica_peer_status *peer = &status->peers[i];
        const struct member_record *record = state_member(lead->state, peer->id);
        ret[i].id = peer->id;
        ret[i].voter = peer->voter;
        ret[i].standby = !peer->voter && record && (record->awaits_vote || record->demoting);
        ret[i].pinned = peer->voter && record && record->pinned;
        (void)snprintf(ret[i].zone, sizeof ret[i].zone, "%s", master_zone(lead, peer->id));
        if (peer->id == status->node_id) {
            text_take(lead->config->http_advertise, ret[i].http);
            text_take(lead->config->link_advertise, ret[i].link);
        } else if (*peer->http && *peer->link) {
            text_take(peer->http, ret[i].http);
            text_take(peer->link, ret[i].link);
        } else if (leader->index && leader->node == peer->id) {
            text_take(leader->http, ret[i].http);
            text_take(leader->link, ret[i].link);
        } else if (record && strcmp(record->peer, peer->address) == 0) {
            text_take(record->http, ret[i].http);
            text_take(record->link, ret[i].link);
        } else {
            address_guess(peer->address, lead->config->http_listen.port, ret[i].http);
            address_guess(peer->address, lead->config->link_listen.port, ret[i].link);
        }
    }
    return status->peer_count;
}

static unsigned members_now(const struct leader *lead, struct member_view views[REPLICA_MEMBERS_MAX]) {
    struct replica_status status;
    replica_status(lead->replica, &status);
    return members_view(lead, &status, views);
}

size_t members_links(const struct leader *lead, struct member_view views[REPLICA_MEMBERS_MAX],
                     char *ret[REPLICA_MEMBERS_MAX]) {
    size_t n = 0;
    for (unsigned i = 0, count = members_now(lead, views); i < count; i++)
        if (views[i].link[0]) ret[n++] = views[i].link;
    return n;
}

size_t members_https(const struct leader *lead, struct member_view views[REPLICA_MEMBERS_MAX],
                     char *ret[REPLICA_MEMBERS_MAX]) {
    size_t n = 0;
    for (unsigned i = 0, count = members_now(lead, views); i < count; i++)
        if (views[i].http[0]) ret[n++] = views[i].http;
    return n;
}

const char *members_http_text(const struct leader *lead, char out[MEMBERS_TEXT_MAX]) {
    struct member_view views[REPLICA_MEMBERS_MAX];
    char *addresses[REPLICA_MEMBERS_MAX], *end = stpcpy(out, lead->config->http_advertise);
    size_t count = members_https(lead, views, addresses);
    for (size_t i = 0; i < count; i++)
        if (strcmp(addresses[i], lead->config->http_advertise) != 0) end = stpcpy(stpcpy(end, ","), addresses[i]);
    return out;
}

static bool is_member(const struct replica_status *status, uint64_t id) {
    for (unsigned i = 0; i < status->peer_count; i++)
        if (status->peers[i].id == id) return true;
    return false;
}

static void sweep(struct leader *lead, const struct replica_status *status) {
    const struct member_record *record;
    for (uint32_t i = 0; (record = state_member_nth(lead->state, i)); i++) {
        if (is_member(status, record->id)) continue;
        /* again at the next sweep, if it was refused */
        (void)leader_propose(lead, NULL, COMMAND(member_remove, .id = record->id), NULL, NULL);
    }
}

static uint32_t addresses_sum(const struct leader *lead, const struct replica_status *status) {
    struct member_view views[REPLICA_MEMBERS_MAX];
    uint32_t sum = 0;
    for (unsigned i = 0, n = members_view(lead, status, views); i < n; i++)
        sum = crc32c(crc32c(sum, views[i].http, strlen(views[i].http)), views[i].link, strlen(views[i].link));
    return sum;
}

bool members_tick(struct members *members, uint64_t now_ms) {
    struct replica_status status;
    if (now_ms < members->look_ms) return false;
    members->look_ms = now_ms + LOOK_MS;
    replica_status(members->lead->replica, &status);
    uint32_t addresses = addresses_sum(members->lead, &status);
    bool others = status.configuration_index != members->announced || addresses != members->addresses;
    members->addresses = addresses;
    members->announced = status.configuration_index;
    if (others) members->sweep_ms = now_ms + SWEEP_MS;
    if (status.change_ms < 0 && !members->changing) voters_tick(&members->voters, &status, now_ms);
    if (now_ms < members->sweep_ms || status.change_ms >= 0 || members->changing) return others;
    members->sweep_ms = now_ms + SWEEP_MS;
    sweep(members->lead, &status);
    return others;
}
