/* SPDX-License-Identifier: Apache-2.0
 * Decides whether the cluster may rely on a service on behalf of all roles. Pure.
 *
 * Any user can choose any name, image, label or variable, so those prove nothing. What counts is control of the hosts:
 * the `admin` or `host` permission, or the permission to run as root. */
#ifndef CONCLAVE_SERVICES_SPEC_AUTHORITY_H
#define CONCLAVE_SERVICES_SPEC_AUTHORITY_H

#include <stdbool.h>

#include "conclave/services.pb-c.h"
#include "wire/rights.h"

#define FLOATING_IP_STACK  "floating-ip"
#define PROXY_STACK        "proxy"
#define PROXY_USER         "proxy"
#define PROXY_TOKEN_SECRET "proxy-token"
#define PROXY_VOLUME       "proxy_certificates"

#define CAPABILITY_SERVES_PROXY 2048 /* as in link.proto */

/* Whether this is the cluster's proxy. Only an administrator can deploy it. */
bool spec_is_cluster_proxy(const Conclave__Services__Spec *spec);
/* Whether this is a service of the floating IP stack, and not one that a tenant has given its name. */
bool spec_is_floating_ip(const Conclave__Services__Spec *spec);

enum proxy_delivery {              /* the key x-proxy: what the agents write into the proxy's file */
                      PROXY_POLLS, /* nothing; it fetches its routes from the API */
                      PROXY_GETS_ROUTES,
                      PROXY_GETS_CERTIFICATES /* and routes */
};
enum proxy_delivery spec_proxy_delivery(const Conclave__Services__Spec *spec);
/* Whether it gets the cluster's certificates, but does not yet serve the ports of each of its hosts. */
bool spec_proxy_is_partly_converted(const Conclave__Services__Spec *spec);

/* A proxy with x-proxy runs only on the hosts in this entry of deploy.labels: `masters`, `all` or agent IDs, separated
 * by commas. Constraints cannot protect its private keys, because an agent chooses its own name and attributes. */
#define PROXY_HOSTS_LABEL   "proxy-hosts"
#define PROXY_HOSTS_MASTERS "masters"
#define PROXY_HOSTS_ALL     "all"
/* The leader adds this to the capabilities of an agent on a master's host. An agent cannot claim it. */
#define CAPABILITY_ON_MASTER_HOST (UINT64_C(1) << 62)

/* Returns the value of that label, or NULL if the service is not restricted by it. */
const char *spec_proxy_hosts(const Conclave__Services__Spec *spec);
bool proxy_hosts_include(const char *hosts, const char *agent_id, bool is_master_host);

/* Returns the account that the author of an unconfined service must be allowed to run as. An image may choose root. */
const char *spec_account(const Conclave__Services__Spec *spec);
/* Whether only a user who controls the hosts can have deployed this. That remains true after the user is removed. */
bool spec_is_privileged(const Conclave__Services__Spec *spec);
/* Whether a user with these permissions controls the hosts through this role. */
bool rights_are_privileged(const char *rights, const char *role);
bool caller_is_privileged(const struct caller *caller, const char *role);
/* Whether a user with these permissions can run services in the role without controlling the hosts. */
bool rights_make_tenant(const char *rights, const char *role);
/* Whether a recorded author had full access without being a user: on the admin socket, or before the first user. */
bool author_has_full_access(const char *author);
/* Whether a proxy in `proxy_role` counts as the entry point of the sites in `site_role`. */
bool proxy_serves_role(const Conclave__Services__Spec *proxy, const char *proxy_role, const char *site_role);

/* The route that a Traefik with the HTTP provider polls. */
#define PROXY_PROVIDER_PATH "/conclave/v1/traefik"

#endif
