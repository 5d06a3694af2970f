/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/node/master_info.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "wire/legacy_json.h"
#include "wire/mesos_version.h"

uint16_t address_split(const char *text, char ret_host[256]) {
    const char *colon = strrchr(text, ':');
    size_t n = colon ? (size_t)(colon - text) : strlen(text);
    if (n >= 256) n = 255;
    memcpy(ret_host, text, n);
    ret_host[n] = '\0';
    if (n > 1 && ret_host[0] == '[' && ret_host[n - 1] == ']') {
        memmove(ret_host, ret_host + 1, n - 2);
        ret_host[n - 2] = '\0';
    }
    return colon ? (uint16_t)strtoul(colon + 1, NULL, 10) : 0;
}

uint32_t address_ip(const char *host) {
    struct in_addr in;
    return inet_pton(AF_INET, host, &in) == 1 ? in.s_addr
                                              : 0; /* network byte order read as an integer: what Mesos sends */
}

Mesos__V1__Address *event_address(const char *host, uint16_t port, struct arena *arena) {
    Mesos__V1__Address *a = ARENA_MESSAGE(arena, Mesos__V1__Address, MESOS__V1__ADDRESS__INIT);
    if (!a) return NULL;
    a->hostname = (char *)host;
    if (address_ip(host)) a->ip = (char *)host;
    a->port = port;
    return a;
}

Mesos__V1__MasterInfo *event_master_info(const struct leader *lead, struct arena *arena) {
    Mesos__V1__MasterInfo *info = ARENA_MESSAGE(arena, Mesos__V1__MasterInfo, MESOS__V1__MASTER_INFO__INIT);
    char *host = arena_alloc(arena, 256), *id = arena_alloc(arena, 96), *pid = arena_alloc(arena, 300);
    if (!info || !host || !id || !pid) return NULL;
    const char *http = state_leader(lead->state)->http;
    uint16_t port = address_split(http, host);
    leader_master_id(lead, id, 96);
    (void)snprintf(pid, 300, "master@%s", http);
    info->id = id;
    info->ip = address_ip(host);
    info->port = port;
    info->pid = pid;
    info->hostname = host;
    info->version = (char *)MESOS_VERSION;
    info->address = event_address(host, port, arena);
    const char *region = state_config(lead->state)->region, *zone = lead->config->domain.zone;
    if (*region)
        info->domain =
            domain_message(region, *zone ? zone : DOMAIN_UNNAMED, arena_alloc(arena, sizeof(struct domain_message)));
    return info->address ? info : NULL;
}
