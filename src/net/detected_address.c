/* SPDX-License-Identifier: Apache-2.0 */
#include "net/detected_address.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/ipv4.h"
#include "base/log.h"
#include "base/files/whole_file.h"

#define CHECK_MS       900
#define MISMATCHES_MAX 3 /* A network manager may remove and add addresses in several steps. */

static bool can_follow(const char *host) {
    uint32_t number;
    return ipv4_parse(host, strlen(host), &number) && !ipv4_is_loopback(number);
}

int detected_address_save(const struct address *address, struct err *err) {
    char interface[IF_NAMESIZE], text[64];
    struct address source;
    if (!address || !can_follow(address->host) || own_address_interface(address, interface) != 0) {
        if (unlink(DETECTED_ADDRESS_PATH) == 0 || errno == ENOENT) return 0;
        return err_sys(err, errno, "removing " DETECTED_ADDRESS_PATH);
    }
    bool default_route = own_address_default(&source) && !strcmp(source.host, address->host);
    (void)snprintf(text, sizeof text, "%.15s %s%s\n", address->host, interface, default_route ? " default" : "");
    return whole_file_write(DETECTED_ADDRESS_PATH, 0644, text, err);
}

bool detected_address_parse(const char *text, struct detected_address *ret) {
    struct detected_address d = {0};
    char route[16] = "";
    if (sscanf(text, "%63s %15s %15s", d.recorded.host, d.interface, route) < 2 || !can_follow(d.recorded.host))
        return false;
    d.default_route = !strcmp(route, "default");
    d.current = d.recorded;
    *ret = d;
    return true;
}

static struct address address_now(const struct detected_address *d) {
    struct address found;
    if (!own_address_lacks(&d->recorded)) return d->recorded;
    if (own_address_on(d->interface, &found)) return found;
    bool renamed = d->default_route && if_nametoindex(d->interface) == 0; /* as on other virtual hardware */
    return renamed && own_address_default(&found) ? found : d->current;
}

bool detected_address_load(const char *configured, struct detected_address *ret) {
    char text[128];
    struct detected_address d;
    *ret = (struct detected_address){0};
    if (!can_follow(configured) || whole_file_read(DETECTED_ADDRESS_PATH, text, sizeof text, NULL) != 0) return false;
    if (!detected_address_parse(text, &d) || strcmp(d.recorded.host, configured) != 0) return false;
    d.current = address_now(&d);
    *ret = d;
    return true;
}

bool detected_address_changed(const struct detected_address *d) {
    return strcmp(d->recorded.host, d->current.host) != 0;
}

void detected_address_apply(const struct detected_address *d, struct address *address) {
    if (!strcmp(address->host, d->recorded.host)) memcpy(address->host, d->current.host, sizeof address->host);
}

bool detected_address_outdated(struct detected_address *d, uint64_t now_ms) {
    if (!*d->recorded.host || now_ms < d->check_ms) return false;
    d->check_ms = now_ms + CHECK_MS;
    const struct address now = address_now(d);
    d->mismatches = strcmp(now.host, d->current.host) != 0 ? d->mismatches + 1 : 0;
    if (d->mismatches != MISMATCHES_MAX) return false;
    log_event(LOG_WARN, "address_changed",
              "old=%s new=%s: exiting so that systemd restarts this service with the new address; tasks keep running",
              d->current.host, now.host);
    return true;
}
