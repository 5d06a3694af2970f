/* SPDX-License-Identifier: Apache-2.0
 * Connects the name server to the leader's link, and gives tasks their resolv.conf. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/agent_private.h"
#include "agent/common/sealed.h"
#include "base/text_file.h"
#include "dns/resolv_conf.h"

static void leader_ask(void *ctx, const Conclave__Link__Lookup *lookup) {
    struct agent_process *a = ctx;
    (void)master_link_send(a->masters, LINK_CONTROL, CONCLAVE__LINK__FRAME_TYPE__LOOKUP, &lookup->base);
}

static int resolv_conf_give(struct agent_process *a, struct err *err) {
    char host[RESOLV_CONF_MAX];
    struct buf text;
    (void)text_file_read(AT_FDCWD, RESOLV_CONF_PATH, host, sizeof host);
    buf_init(&text, 2 * sizeof host);
    resolv_conf_for_tasks(host, a->config.dns_listen.host, &text);
    int rc = text.failed ? err_set(err, ERR_NOMEM, "out of memory")
                         : file_replace(a->store.meta_fd, "resolv.conf", text.data, text.len, false, err);
    buf_done(&text);
    if (rc) return rc;
    if (fchmodat(a->store.meta_fd, "resolv.conf", 0444, 0) != 0)
        return err_sys(err, errno, "opening meta/resolv.conf to tasks");
    return containment_resolv_conf(&a->containment, a->store.work, err);
}

void names_open(struct agent_process *a) {
    const struct dns_options options = {
        .loop = &a->loop, .address = a->config.dns_listen, .sockets_max = a->dns_sockets, .ask = leader_ask, .ctx = a};
    char address[ADDRESS_TEXT_MAX];
    struct err err = {0};
    if (!options.address.port) return;
    (void)address_format(&options.address, address);
    if (dns_open(&options, &a->dns, &err) != 0) {
        log_event(LOG_WARN, "dns_off", "address=%s %s; the agent goes on without DNS: %s", address, err.text,
                  geteuid() != 0 && options.address.port < 1024
                      ? "run it as root, or give --dns-listen a port above 1023"
                      : "give it another --dns-listen");
    } else if (a->config.dns && resolv_conf_give(a, &err) != 0) {
        log_event(LOG_WARN, "dns_not_given", "%s; tasks keep the host's resolv.conf: name the server %s there",
                  err.text, options.address.host);
    } else {
        log_event(LOG_INFO, "dns", "address=%s for_tasks=%s", address, a->config.dns ? "yes" : "no");
    }
}
