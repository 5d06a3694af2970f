/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/services/certificate_names.h"

#include <string.h>

#include "base/map.h"
#include "scheduler/sites/sites.h"
#include "services/spec/proxy_labels.h"

static bool has_same_hash(const void *ctx, const void *key, uint64_t value) {
    (void)ctx, (void)key, (void)value;
    return true;
}

static bool is_listed(const struct map *hashes, const char *name, size_t len) {
    return map_get(hashes, proxy_host_hash(name, len), has_same_hash, NULL, NULL) != 0;
}

static int certificate_check(const struct certificate *c, const struct map *wanted, struct err *err) {
    char name[CERTIFICATE_NAME_MAX + 1];
    for (const char *names = c->names; names_next(&names, name);)
        if (is_listed(wanted, name, strlen(name)))
            return err_set(err, ERR_EXISTS,
                           "The name %.100s is in a certificate that another role uses: choose another name, or ask "
                           "an administrator to make this change",
                           name);
    return 0;
}

int certificate_names_check(const struct call *call, const char *role, const Conclave__Services__Spec *spec,
                            struct err *err) {
    const struct site_context *sites = sites_context(call->parts->sites);
    struct proxy_name_walk walk = {0};
    struct map wanted = {0};
    int rc = 0;
    for (size_t len; sites && (len = proxy_name_next(spec, &walk));)
        if (!is_listed(&wanted, walk.rule.name, len)) map_put(&wanted, proxy_host_hash(walk.rule.name, len), 1);
    for (uint64_t number = 0; rc == 0 && map_count(&wanted) && (number = bits_next(&sites->table.served, number));) {
        const struct certificate *c = state_certificate_numbered(call->lead->state, number);
        if (c && (c->source == CERTIFICATE_SUPPLIED || c->retired) && !c->privileged && strcmp(c->role, role) != 0)
            rc = certificate_check(c, &wanted, err);
    }
    map_done(&wanted);
    return rc;
}
