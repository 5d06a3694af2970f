/* SPDX-License-Identifier: Apache-2.0
 * Reads and changes secrets over HTTP. The answers lie in the client's arena. `role` may be NULL, which is "*". */
#ifndef CONCLAVE_CLI_SERVICE_SECRET_CLIENT_H
#define CONCLAVE_CLI_SERVICE_SECRET_CLIENT_H

#include "cli/service/client.h"
#include "conclave/secrets.pb-c.h"

typedef Conclave__Secrets__Secret SecretRow;

/* Without a name it lists all secrets; without a role too, those of all roles. */
int secrets_get(struct service_client *c, const char *role, const char *name, Conclave__Secrets__Secrets **ret);
/* The same value again changes nothing, so this is repeated when an answer is lost. */
int secret_send(struct service_client *c, const char *role, const char *name, const Conclave__Secrets__Put *put,
                bool dry_run, Conclave__Secrets__Changed **ret);
int secret_remove(struct service_client *c, const char *role, const char *name);

struct rollback_secrets {
    bool keep, confirmed;
};

#define ROLLBACK_SECRETS_FLAGS(s)                                                                                      \
    {"keep-secrets", FLAG_BOOL, &(s).keep, .value = "",                                                                \
     .help = "keep the current values of secrets instead of restoring older ones"},                                    \
    {                                                                                                                  \
        "yes,y", FLAG_BOOL, &(s).confirmed, .value = "", .help = "restore rotated secrets without asking"              \
    }

/* Follows the masters' warnings that a rollback reverts rotated secrets. On a terminal, it asks whether to go on. */
int reverted_secrets_confirm(struct service_client *c, bool confirmed);
/* Fails if the cluster cannot keep secrets in a rollback. Call it after order_begin. */
int keep_secrets_check(struct service_client *c);

#endif
