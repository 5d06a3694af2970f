/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/proxy/addresses.h"

#include <string.h>

#include "scheduler/state/networks.h"
#include "services/proxy/label_set.h"

#define TASKS "tasks."

static uint32_t address_of(const struct state *state, const struct service *s) {
    return service_address(state, state_version(state, s->version)->parsed->stack, s->name);
}

static enum host_verdict address_judge(const struct state *state, const struct proxy_user *user, uint32_t address) {
    const struct network_settings settings = network_settings_of(state_config(state));
    const struct lease *lease = state_lease_at(state, address);
    const struct service *owner = lease && !lease->task ? state_service_by_name(state, lease->service) : NULL;
    if (owner && owner->framework == user->framework && address_of(state, owner) == address) return HOST_OWN;
    return ipv4_range_has(settings.service_pool, address) || state_block_at(state, address) ? HOST_NOT_OWN
                                                                                            : HOST_OUTSIDE;
}

/* Leaves `db` of tasks.db, db.shop_default and db.conclave. No domain of the world has a '_' in its last part. */
static struct proxy_span name_shorten(const struct proxy_directory *directory, struct proxy_span host) {
    struct proxy_span name = host;
    if (name.len > strlen(TASKS) && ascii_same(name.at, TASKS, strlen(TASKS)))
        name = (struct proxy_span){name.at + strlen(TASKS), name.len - strlen(TASKS)};
    const char *dot = memchr(name.at, '.', name.len);
    if (!dot) return name;
    const struct proxy_span first = {name.at, (size_t)(dot - name.at)}, rest = {dot + 1, name.len - first.len - 1};
    bool is_ours = !memchr(rest.at, '.', rest.len) &&
                   (memchr(rest.at, '_', rest.len) || proxy_word_among(rest.at, rest.len, "conclave"));
    return is_ours || proxy_directory_has(directory, first, rest) ? first : host;
}

static enum host_verdict own_judge(const struct state *state, const struct proxy_directory *directory,
                                   const struct proxy_user *user, struct proxy_span name, uint32_t *ret) {
    bool is_self = proxy_word_among(name.at, name.len, user->spec->stack_service) ||
                   proxy_word_among(name.at, name.len, user->name);
    const struct service *own = is_self ? NULL : proxy_directory_host(directory, user, name);
    *ret = own ? address_of(state, own) : service_address(state, user->spec->stack, user->name);
    return own || is_self ? HOST_OWN : HOST_NOT_OWN;
}

enum host_verdict proxy_host_judge(const struct state *state, const struct proxy_directory *directory,
                                   const struct proxy_user *user, struct proxy_span host, uint32_t *ret) {
    while (host.len > 1 && host.at[host.len - 1] == '.')
        host.len--;
    if (*host.at == '[') { /* ::ffff:0:0/96 has the addresses of IPv4 */
        size_t zeros = 1 + strspn(host.at + 1, "0:");
        return ascii_same(host.at + zeros, "ffff:", strlen("ffff:")) ? HOST_NOT_OWN : HOST_OUTSIDE;
    }
    if (ipv4_parse(host.at, host.len, ret)) return address_judge(state, user, *ret);
    const struct proxy_span name = name_shorten(directory, host);
    return proxy_host_is_short(name) ? own_judge(state, directory, user, name, ret) : HOST_OUTSIDE;
}
