/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/services/proxy_inputs.h"

#include <string.h>

#include "scheduler/api/volumes/volume_users.h"
#include "scheduler/state/authors.h"
#include "scheduler/state/images.h"
#include "scheduler/state/principals.h"
#include "scheduler/state/secrets.h"
#include "services/spec/authority.h"
#include "services/spec/spec_secrets.h"

typedef Conclave__Services__Spec Spec;

static int refuse(const char *kind, const char *name, const char *user, struct err *err) {
    return err_set(
        err, ERR_EXISTS,
        "%s %.40s comes from user '%.40s', who has no admin, root or host permission: review it, then remove "
        "it or run conclave proxy up --adopt",
        kind, name, user);
}

/* Returns the tenant who gave such a command at that time, or NULL. This serves records without an author. */
static const char *audited_tenant(const struct state *state, const char *role, const char *action, uint64_t wall_ms) {
    for (const struct audit *entry = NULL; (entry = state_audit_after(state, entry));) {
        if (entry->wall_ms != wall_ms || strcmp(entry->action, action) != 0) continue;
        const struct principal *user = state_principal(state, entry->principal);
        if (user && rights_make_tenant(user->rights, role)) return user->name;
    }
    return NULL;
}

static bool uses_secret(const Spec *spec, const struct secret *secret) {
    const Conclave__Services__SecretUse *use;
    for (size_t i = 0; spec && (use = spec_secret(spec, i)); i++)
        if (use->version == secret->version && !strcmp(use->name, secret->name)) return true;
    return false;
}

static int secrets_check(const struct state *state, const char *role, const Spec *before, const Spec *spec,
                         struct err *err) {
    const Conclave__Services__SecretUse *use;
    for (size_t i = 0; (use = spec_secret(spec, i)); i++) {
        const struct secret *secret = state_secret(state, role, use->name, use->version);
        if (!secret || secret->privileged || uses_secret(before, secret)) continue;
        const char *tenant =
            *secret->author ? secret->author : audited_tenant(state, role, "secret_set", secret->created_wall_ms);
        if (tenant) return refuse("Secret", secret->name, tenant, err);
    }
    return 0;
}

static int image_check(const struct state *state, const char *role, const Spec *before, const Spec *spec,
                       struct err *err) {
    struct pushed_reference reference;
    if (!spec_names_image(spec, "", &reference) || *reference.digest) return 0;
    if (before && before->image && !strcmp(before->image, spec->image)) return 0;
    const struct image *image = state_image_meant(state, role, &reference);
    if (!image || image->privileged) return 0;
    const char *tenant =
        *image->author ? image->author : audited_tenant(state, role, "image_put", image->pushed_wall_ms);
    return tenant ? refuse("Image", image->name, tenant, err) : 0;
}

static int writers_check(const struct state *state, const char *role, struct err *err) {
    for (const struct service *s = NULL; (s = state_service_next(state, s ? s->number : 0));) {
        const struct version *wanted = state_version(state, s->version);
        const struct spec_mount *mount = policy_mount(&wanted->policy, PROXY_VOLUME);
        if (!mount || !mount->writes || strcmp(service_role(state, s), role) != 0) continue;
        if (!service_is_trusted(state, s))
            return refuse("The proxy's volume is also written by a service, and", s->name, wanted->author, err);
    }
    return 0;
}

int proxy_inputs_check(const struct call *call, const Conclave__Log__ServicePut *put, struct err *err) {
    const struct state *state = call->lead->state;
    const bool is_proxy = spec_is_cluster_proxy(put->spec);
    if ((!is_proxy && !spec_is_floating_ip(put->spec)) || call->args->adopt) return 0;
    const struct service *known = state_service_by_name(state, put->name);
    const Spec *before = known && !known->removed ? state_version(state, known->version)->parsed : NULL;
    const char *role = volume_role_of(state, put);
    int rc = secrets_check(state, role, before, put->spec, err);
    if (rc == 0) rc = image_check(state, role, before, put->spec, err);
    return rc || before || !is_proxy ? rc : writers_check(state, role, err);
}

int proxy_rollback_check(const struct call *call, const Conclave__Log__ServicePut *put, const char *author,
                         struct err *err) {
    const struct state *state = call->lead->state;
    const char *stack = put->spec->stack, *role = volume_role_of(state, put);
    if (!stack || (strcmp(stack, PROXY_STACK) != 0 && strcmp(stack, FLOATING_IP_STACK) != 0)) return 0;
    if (!state_access_on(state) || spec_is_privileged(put->spec) || !*author) return 0;
    if (author_is_privileged(state, author, role) || !author_is_privileged(state, call->caller->name, role)) return 0;
    const struct service *known = state_service_by_name(state, put->name);
    if (known && !known->removed && !service_is_trusted(state, known)) return 0; /* Its history names the tenant. */
    return err_set(err, ERR_EXISTS,
                   "this revision comes from user '%.40s', who has no admin, root or host permission, and the proxy "
                   "would trust it after your rollback: choose another revision, or let that user roll back",
                   author);
}
