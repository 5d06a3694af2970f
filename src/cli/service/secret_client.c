/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/secret_client.h"

#include <unistd.h>

#include "base/err_cause.h"
#include "cli/term/confirm.h"

/* Masters of the second release know no such route, and say no more than that. */
static int age_explain(struct service_client *c, int rc) {
    if (rc != ERR_NOT_FOUND || c->err.cause != ERR_CAUSE_UNKNOWN_ROUTE) return rc;
    return err_set(&c->err, ERR_FORBIDDEN,
                   "secrets and configs require a newer master version: see conclave upgrade check");
}

int secrets_get(struct service_client *c, const char *role, const char *name, Conclave__Secrets__Secrets **ret) {
    const struct api_call *call =
        name ? API(get_secret, ret, .name = name, .role = role) : API(list_secrets, ret, .role = role);
    return age_explain(c, service_get(c, call));
}

int secret_send(struct service_client *c, const char *role, const char *name, const Conclave__Secrets__Put *put,
                bool dry_run, Conclave__Secrets__Changed **ret) {
    int rc = service_post(c, API_BODY(put_secret, put, ret, .name = name, .role = role, .dry_run = dry_run), NULL);
    return age_explain(c, rc);
}

int reverted_secrets_confirm(struct service_client *c, bool confirmed) {
    fputs("conclave: note: --keep-secrets rolls back with the current values; after a rollback without it, set them "
          "again with conclave secret set\n",
          stderr);
    if (confirmed || !isatty(STDIN_FILENO) || !isatty(STDERR_FILENO) || confirm("Restore the old secret values?"))
        return 0;
    return err_set(&c->err, ERR_EXISTS, "nothing was changed: the rollback was canceled");
}

int keep_secrets_check(struct service_client *c) {
    if (c->ticket || c->err.code == ERR_FORBIDDEN) return 0; /* The rollback names the missing permission. */
    return err_set(&c->err, ERR_EXISTS, "--keep-secrets requires feature level 5; see conclave upgrade check");
}

int secret_remove(struct service_client *c, const char *role, const char *name) {
    bool unsure = false;
    int rc = service_post(c, API(delete_secret, NULL, .name = name, .role = role), &unsure);
    return rc == ERR_NOT_FOUND && unsure ? 0 : age_explain(c, rc);
}
