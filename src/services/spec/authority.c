/* SPDX-License-Identifier: Apache-2.0 */
#include "services/spec/authority.h"

#include <string.h>

#include "services/spec/service_history.h"
#include "services/spec/spec_container.h"
#include "services/spec/spec_options.h"

bool spec_is_cluster_proxy(const Conclave__Services__Spec *spec) {
    return spec->all_networks && spec->stack && !strcmp(spec->stack, PROXY_STACK);
}

bool spec_is_floating_ip(const Conclave__Services__Spec *spec) {
    return spec->stack && !strcmp(spec->stack, FLOATING_IP_STACK) && spec_is_privileged(spec);
}

bool spec_proxy_is_partly_converted(const Conclave__Services__Spec *spec) {
    return spec_proxy_delivery(spec) == PROXY_GETS_CERTIFICATES && (!spec->global || spec->n_public_ports);
}

const char *spec_proxy_hosts(const Conclave__Services__Spec *spec) {
    for (size_t i = 0; spec->proxy && i < spec->n_deploy_labels; i++)
        if (!strcmp(spec->deploy_labels[i]->key, PROXY_HOSTS_LABEL)) return spec->deploy_labels[i]->value;
    return NULL;
}

static bool list_has(const char *list, const char *item) {
    for (size_t len; *(list += strspn(list, ", ")); list += len) {
        len = strcspn(list, ", ");
        if (len == strlen(item) && !memcmp(list, item, len)) return true;
    }
    return false;
}

bool proxy_hosts_include(const char *hosts, const char *agent_id, bool is_master_host) {
    return list_has(hosts, PROXY_HOSTS_ALL) || list_has(hosts, agent_id) ||
           (is_master_host && list_has(hosts, PROXY_HOSTS_MASTERS));
}

enum proxy_delivery spec_proxy_delivery(const Conclave__Services__Spec *spec) {
    if (!spec->proxy || !spec_is_cluster_proxy(spec)) return PROXY_POLLS;
    if (!strcmp(spec->proxy, "certificates")) return PROXY_GETS_CERTIFICATES;
    return strcmp(spec->proxy, "routes") ? PROXY_POLLS : PROXY_GETS_ROUTES;
}

const char *spec_account(const Conclave__Services__Spec *spec) {
    return spec->user && *spec->user && !spec_user_of_image(spec) ? spec->user : "root";
}

bool spec_is_privileged(const Conclave__Services__Spec *spec) {
    if (spec->all_networks) return true;
    if (spec->confined) return false;
    return !strcmp(spec_account(spec), "root") || spec->n_parameters || spec->host || spec_options_need_host(spec);
}

bool rights_are_privileged(const char *rights, const char *role) {
    struct caller caller;
    caller_init(&caller, "", rights);
    return caller_is_privileged(&caller, role);
}

bool caller_is_privileged(const struct caller *caller, const char *role) {
    return caller_may(caller, RIGHT_HOST) || caller_runs(caller, role, "root");
}

bool rights_make_tenant(const char *rights, const char *role) {
    struct caller caller;
    caller_init(&caller, "", rights);
    return caller_runs(&caller, role, NULL) && !caller_is_privileged(&caller, role);
}

bool author_has_full_access(const char *author) {
    return !strcmp(author, USER_ANONYMOUS) || strchr(author, ':'); /* local:USER; no user's name has a colon */
}

bool proxy_serves_role(const Conclave__Services__Spec *proxy, const char *proxy_role, const char *site_role) {
    return !strcmp(proxy_role, site_role) || spec_is_privileged(proxy);
}
