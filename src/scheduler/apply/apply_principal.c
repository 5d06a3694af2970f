/* SPDX-License-Identifier: Apache-2.0
 * The commands that change principals. A full state does not refuse them, because an administrator must get in. */
#include <string.h>

#include "scheduler/apply/apply.h"
#include "scheduler/apply/operations/apply_cluster_op.h"
#include "scheduler/state/authors.h"
#include "scheduler/state/batches/identity.h"
#include "services/spec/authority.h"

static enum outcome_code unknown(struct apply *a, const char *name) {
    (void)apply_refuse(a, "User '%.64s' not found: see conclave user ls", name);
    return OUTCOME_NOT_FOUND;
}

static const char *secret_fault(ProtobufCBinaryData hash, uint64_t lifetime_ms) {
    if (hash.len != 16) return "The API token hash must be 16 bytes";
    return lifetime_ms > SECRET_LIFETIME_MS_MAX ? "An API token must expire within 100 years or have no expiration"
                                                : NULL;
}

static const char *level_fault(const struct apply *a, const char *rights) {
    if (a->state->config.level < 5 && rights_have_logs(rights))
        return "The 'logs' permission needs feature level 5: conclave config set level 5";
    if (a->state->config.level >= 2 || !rights_confine(rights)) return NULL;
    return "The 'run ROLE in images' permission needs feature level 2: conclave config set level 2";
}

static void secret_set(const struct apply *a, struct principal *p, ProtobufCBinaryData hash, uint64_t lifetime_ms) {
    memcpy(p->secret_hash, hash.data, sizeof p->secret_hash);
    p->expires_wall_ms = lifetime_ms ? a->wall_ms + lifetime_ms : 0;
}

/* The batches that exist now were submitted with a token that is being revoked, or by an earlier user of this name. */
static void job_identities_revoke(const struct apply *a, struct principal *p) {
    if (a->state->config.level >= JOB_IDENTITY_LEVEL) p->batches_revoked = a->state->batch_last;
}

enum outcome_code apply_principal_add(struct apply *a, const Conclave__Log__PrincipalAdd *c) {
    char rights[RIGHTS_BYTES] = "";
    struct err err;
    const char *fault = rights_grant(rights, c->rights, &err) ? err.text : principal_fault(c->name, c->kind, rights);
    if (!fault) fault = secret_fault(c->secret_hash, c->lifetime_ms);
    if (!fault) fault = level_fault(a, rights);
    if (fault) return apply_refuse(a, "%s", fault);
    if (state_principal(a->state, c->name))
        return apply_refuse(a, "User %s already exists: to issue a new API token, use conclave user token", c->name);
    if (slab_count(&a->state->principals) >= STATE_PRINCIPALS_MAX)
        return apply_refuse(a, "The limit of %d users has been reached: remove a user first", STATE_PRINCIPALS_MAX);
    struct principal *p = record_put(a->state, RECORD_PRINCIPAL, ++a->state->principal_last);
    text_set(&p->name, c->name);
    text_set(&p->kind, c->kind);
    text_set(&p->rights, rights);
    p->created_wall_ms = a->wall_ms;
    secret_set(a, p, c->secret_hash, c->lifetime_ms);
    job_identities_revoke(a, p);
    principal_index(a->state, p);
    return OUTCOME_OK;
}

enum outcome_code apply_principal_rights(struct apply *a, const Conclave__Log__PrincipalRights *c) {
    const struct principal *known = state_principal(a->state, c->name);
    char rights[RIGHTS_BYTES];
    struct err err;
    if (!known) return unknown(a, c->name);
    memcpy(rights, known->rights, strlen(known->rights) + 1);
    if ((c->revoke && rights_revoke(rights, c->revoke, &err)) || (c->grant && rights_grant(rights, c->grant, &err)))
        return apply_refuse(a, "%s", err.text);
    if (level_fault(a, rights)) return apply_refuse(a, "%s", level_fault(a, rights));
    if (!strcmp(rights, known->rights)) return OUTCOME_NO_CHANGE;
    if (!rights_make_tenant(rights, "*")) tenant_departure_record(a, known->rights);
    struct principal *p = tally_touch(a->state, RECORD_PRINCIPAL, known->number);
    text_set(&p->rights, rights);
    apply_schedules_review(a);
    return OUTCOME_OK;
}

enum outcome_code apply_principal_secret(struct apply *a, const Conclave__Log__PrincipalSecret *c) {
    const struct principal *known = state_principal(a->state, c->name);
    const char *fault = secret_fault(c->secret_hash, c->lifetime_ms > c->keep_old_ms ? c->lifetime_ms : c->keep_old_ms);
    if (!known) return unknown(a, c->name);
    if (fault) return apply_refuse(a, "%s", fault);
    struct principal *p = tally_touch(a->state, RECORD_PRINCIPAL, known->number);
    if (!c->keep_old_ms) job_identities_revoke(a, p);
    memcpy(p->old_secret_hash, p->secret_hash, sizeof p->secret_hash);
    p->old_expires_wall_ms = c->keep_old_ms ? a->wall_ms + c->keep_old_ms : 0;
    if (p->expires_wall_ms && p->expires_wall_ms < p->old_expires_wall_ms) p->old_expires_wall_ms = p->expires_wall_ms;
    secret_set(a, p, c->secret_hash, c->lifetime_ms);
    return OUTCOME_OK;
}

enum outcome_code apply_principal_remove(struct apply *a, const Conclave__Log__PrincipalRemove *c) {
    const struct principal *known = state_principal(a->state, c->name);
    if (!known) return unknown(a, c->name);
    tenant_departure_record(a, known->rights);
    principal_drop(a->state, known->number);
    apply_schedules_review(a);
    return OUTCOME_OK;
}

enum outcome_code apply_principals_confirm(struct apply *a, const Conclave__Log__PrincipalsConfirm *c) {
    if (c->incarnation != a->state->incarnation)
        return apply_refuse(a, "The cluster was restored after you read the user list: review the list again");
    if (!a->state->principals_unconfirmed) return OUTCOME_NO_CHANGE;
    a->state->principals_unconfirmed = false;
    return OUTCOME_OK;
}
