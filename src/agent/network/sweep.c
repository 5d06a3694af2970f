/* SPDX-License-Identifier: Apache-2.0
 * Removes what an agent has left in the kernel, without that agent. */
#include <errno.h>
#include <net/if.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/common/sealed.h"
#include "agent/network/dns_standby.h"
#include "agent/network/ipv6/proxy.h"
#include "agent/network/kernel/netlink.h"
#include "agent/network/private.h"
#include "agent/network/proxy_directory.h"
#include "agent/network/storage_rules.h"
#include "base/log.h"

static int tag_read(int work_fd, char ret[TAG_BYTES], struct err *err) {
    struct buf file;
    buf_init(&file, KEPT_BYTES_MAX);
    int rc = file_load(work_fd, "meta/" KEPT_FILE, &file, err);
    if (rc == 0) rc = sealed_check(file.data, file.len, KEPT_MAGIC, err);
    Conclave__Networks__Kept *kept =
        rc ? NULL : conclave__networks__kept__unpack(NULL, file.len - SEALED_HEAD, file.data + SEALED_HEAD);
    if (kept && strlen(kept->tag) == TAG_BYTES - 1 && !kept->tag[strspn(kept->tag, "0123456789abcdef")])
        memcpy(ret, kept->tag, TAG_BYTES);
    else if (rc == 0)
        rc = err_set(err, ERR_CORRUPT, "meta/" KEPT_FILE " is damaged");
    conclave__networks__kept__free_unpacked(kept, NULL);
    buf_done(&file);
    return rc;
}

/* The interface of a copy goes with its namespace, but a connection that is being closed keeps that for a while. */
int interfaces_sweep(const char *tag, struct err *err) {
    char prefix[INTERFACE_NAME_BYTES];
    int fd = netlink_open(NETLINK_ROUTE), sys = fd < 0 ? errno : 0;
    struct if_nameindex *all = if_nameindex();
    (void)snprintf(prefix, sizeof prefix, INTERFACE_PREFIX "%s", tag);
    for (const struct if_nameindex *i = all; !sys && i && i->if_name; i++)
        if (!strncmp(i->if_name, prefix, strlen(prefix))) sys = interface_remove(fd, i->if_name);
    if (!sys && !strcmp(tag, TAG_ALONE)) sys = interface_remove(fd, INTERFACE_TUNNEL);
    if (!sys && !strcmp(tag, TAG_ALONE)) tunnel_blackholes_remove(fd);
    if (all) if_freenameindex(all);
    if (fd >= 0) (void)close(fd);
    return sys ? err_sys(err, sys, "removing interfaces matching %s*", prefix) : 0;
}

static void on_removed(void *ctx, const struct err *failure) {
    if (failure && failure->code != ERR_NOT_FOUND) *(struct err *)ctx = *failure; /* Without nft there is no table. */
}

/* An agent that still needs the table restores it. */
static void storage_rules_sweep(const char *tag) {
    int fd = netlink_open(NETLINK_NETFILTER);
    if (fd < 0) return;
    (void)storage_rules_remove(fd, tag);
    (void)close(fd);
}

bool fabric_sweep(uv_loop_t *loop, int work_fd) {
    char tag[TAG_BYTES];
    struct err err = {0};
    struct nft_run run = {.done = on_removed, .ctx = &err};
    struct buf script;
    if (geteuid() == 0) forwarding_sweep(loop);
    if (geteuid() == 0) docker_forwarding_sweep(loop);
    (void)unlinkat(work_fd, "meta/" IPV6_PROXY_SOCKET, 0); /* The proxy then exits. */
    (void)unlinkat(work_fd, "meta/" DNS_STANDBY_SOCKET, 0);
    proxy_directory_remove(work_fd);
    int rc = tag_read(work_fd, tag, &err);
    if (geteuid() == 0) storage_rules_sweep(rc ? TAG_ALONE : tag);
    if (rc == ERR_NOT_FOUND) return true;
    if (rc == 0 && interfaces_sweep(tag, &err) == 0) {
        buf_init(&script, 256);
        ruleset_print_removal(tag, &script);
        nft_start(&run, loop, &script, -1);
        (void)uv_run(loop, UV_RUN_DEFAULT);
        buf_done(&script);
    }
    if (!err.code) return unlinkat(work_fd, "meta/" KEPT_FILE, 0) == 0;
    log_event(LOG_ERROR, "network_not_released",
              "%s; the nftables table conclave and the " INTERFACE_PREFIX "* interfaces may not have been removed",
              err.text);
    return false;
}
