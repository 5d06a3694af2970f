/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/services/proxy_key.h"

#include <string.h>

#include "services/spec/authority.h"
#include "wire/overlay/proxy_file.h"

typedef Conclave__Services__Spec Spec;

static bool mentions(const Spec *spec, const char *text) {
    for (size_t i = 0; i < spec->n_arguments; i++)
        if (strstr(spec->arguments[i], text)) return true;
    for (size_t i = 0; i < spec->n_environment; i++)
        if (strstr(spec->environment[i]->value, text)) return true;
    return false;
}

int proxy_key_restore(const Spec *stored, Spec *spec, struct err *err) {
    if (spec->proxy || !spec_is_cluster_proxy(spec)) return 0;
    if (!mentions(spec, PROXY_FILE_MOUNT) || mentions(spec, PROXY_PROVIDER_PATH)) return 0;
    const enum proxy_delivery delivery = stored ? spec_proxy_delivery(stored) : PROXY_POLLS;
    if (delivery == PROXY_POLLS)
        return err_set(err, ERR_EXISTS,
                       "The proxy reads " PROXY_FILE_MOUNT ", but lacks x-proxy, so it would serve no sites: add that "
                       "key, which requires client version 0.6.0 or later");
    spec->proxy = (char *)(delivery == PROXY_GETS_CERTIFICATES ? "certificates" : "routes");
    return 0;
}
