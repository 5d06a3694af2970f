/* SPDX-License-Identifier: Apache-2.0
 * Stores certificates, the results of their orders, and the ACME account. */
#include <string.h>

#include "scheduler/apply/apply.h"
#include "scheduler/state/bounds.h"
#include "scheduler/state/keys/seal_keys.h"
#include "scheduler/state/sites/certificates.h"
#include "wire/names.h"

static bool text_fits(const char *text, size_t max) {
    return !text || strlen(text) <= max;
}

static bool value_valid(const Conclave__Log__SealedValue *value) {
    return value && value->key_id.len == 16 && value->sealed.len > SECRET_SEAL_BYTES &&
           value->sealed.len <= CERTIFICATE_VALUE_BYTES_MAX + SECRET_SEAL_BYTES;
}

static bool key_is_outdated(const struct state *state, const Conclave__Log__SealedValue *value) {
    return value_valid(value) && !seal_key_is_usable(state, value->key_id.data);
}

static void value_store(uint8_t key_id[16], struct bytes *sealed, const Conclave__Log__SealedValue *value) {
    memset(key_id, 0, 16);
    bytes_set(sealed, value ? value->sealed.data : NULL, value ? value->sealed.len : 0);
    if (value) memcpy(key_id, value->key_id.data, 16);
}

/* Users try a staging server first, and expect real certificates after the switch. Each server has its own limits. */
static void certificates_reorder(struct state *state) {
    for (const struct certificate *known = NULL; (known = certificate_after(state, known));) {
        if (known->source == CERTIFICATE_SUPPLIED) continue;
        struct certificate *record = certificate_change(state, known->name);
        record->orders = record->failures = 0;
        record->ordered_wall_ms = record->first_wall_ms = record->debt_wall_ms = 0;
        record->requested = true;
    }
}

enum outcome_code apply_acme_set(struct apply *a, const Conclave__Log__AcmeSet *c) {
    struct state *state = a->state;
    if (!text_fits(c->server, CERTIFICATE_TEXT_MAX) || !text_fits(c->email, CERTIFICATE_TEXT_MAX) ||
        !text_fits(c->thumbprint, CERTIFICATE_TEXT_MAX) || !text_fits(c->ca, CERTIFICATE_VALUE_BYTES_MAX))
        return apply_refuse(a, "An ACME setting is too long");
    if ((c->key || c->thumbprint) && (!value_valid(c->key) || !c->thumbprint))
        return apply_refuse(a, "The key of the ACME account is malformed");
    if (key_is_outdated(state, c->key)) return apply_refuse(a, SEAL_KEY_OUTDATED);
    if (c->server && state_acme_account(state) && strcmp(c->server, state_acme_account(state)->server) != 0)
        certificates_reorder(state);
    struct acme_account *account = state_acme_account(state)
                                       ? tally_touch(state, RECORD_ACME_ACCOUNT, state->acme_account_last)
                                       : record_put(state, RECORD_ACME_ACCOUNT, ++state->acme_account_last);
    if (c->server) text_set(&account->server, c->server);
    if (c->email) text_set(&account->email, c->email);
    if (c->ca) text_set(&account->ca, c->ca);
    if (c->has_order_limit) account->order_limit = c->order_limit;
    if (c->key) value_store(account->key_id, &account->sealed, c->key);
    if (c->key) text_set(&account->thumbprint, c->thumbprint);
    return OUTCOME_OK;
}

/* Checks what every change of a record needs. */
static enum outcome_code record_check(struct apply *a, const char *name, const char *role) {
    if (!certificate_name_valid(name)) return apply_refuse(a, "Invalid host name '%.100s'", name);
    if (*role && (strlen(role) > STATE_ID_MAX || !role_valid(role))) return apply_refuse(a, "Invalid role");
    if (!state_certificate(a->state, name) && slab_count(&a->state->certificates) >= CERTIFICATES_MAX)
        return apply_refuse(a, "The limit of %d certificates has been reached: remove unused ones first",
                            CERTIFICATES_MAX);
    return OUTCOME_OK;
}

/* An order takes seconds, and must not overwrite what a user has supplied or removed in the meantime. */
static enum outcome_code revision_check(struct apply *a, const char *name, uint64_t revision) {
    const struct certificate *known = state_certificate(a->state, name);
    if (revision == (known ? known->revision : 0)) return OUTCOME_OK;
    (void)apply_refuse(a, "The certificate of %.100s was modified by another request", name);
    return OUTCOME_CONFLICT;
}

static void history_store(struct certificate *record, const Conclave__Log__OrderHistory *history) {
    record->orders = history->orders;
    record->ordered_wall_ms = history->ordered_wall_ms;
    record->first_wall_ms = history->first_wall_ms;
    record->failures = history->failures;
    record->debt_wall_ms = history->debt_wall_ms;
    record->blind = history->blind;
    record->requested = false;
}

/* A command without a chain clears the record's. */
static void chain_store(struct apply *a, struct certificate *record, const Conclave__Log__CertificateSet *c) {
    bytes_set(&record->chain, (const uint8_t *)c->chain, c->chain ? strlen(c->chain) : 0);
    value_store(record->key_id, &record->sealed, c->key);
    text_set(&record->names, c->names ? c->names : "");
    text_set(&record->issuer, c->issuer ? c->issuer : "");
    record->begins_wall_ms = c->begins_wall_ms;
    record->expires_wall_ms = c->expires_wall_ms;
    record->stored_wall_ms = a->wall_ms;
}

static bool set_is_valid(const Conclave__Log__CertificateSet *c, const struct certificate *known) {
    if (c->source < CERTIFICATE_ACME || c->source > CERTIFICATE_WILDCARD || c->has_ordered != (c->history != NULL))
        return false;
    if (c->dns_hook)
        return c->source == CERTIFICATE_WILDCARD && name_is_wildcard(c->name) && value_valid(c->dns_hook) && !c->chain;
    if (c->source == CERTIFICATE_WILDCARD && (!known || known->source != CERTIFICATE_WILDCARD)) return false;
    return c->chain && *c->chain && text_fits(c->chain, CERTIFICATE_VALUE_BYTES_MAX) && value_valid(c->key) &&
           c->names && text_fits(c->names, CERTIFICATE_NAMES_BYTES_MAX) && text_fits(c->issuer, CERTIFICATE_TEXT_MAX) &&
           c->begins_wall_ms < c->expires_wall_ms;
}

static enum outcome_code supply_check(struct apply *a, const Conclave__Log__CertificateSet *c) {
    size_t count = 0;
    for (const struct certificate *other = NULL; !c->privileged && (other = certificate_after(a->state, other));)
        count += other->source == CERTIFICATE_SUPPLIED && !other->privileged && !strcmp(other->role, c->role) &&
                 strcmp(other->name, c->name) != 0;
    if (count >= CERTIFICATES_SUPPLIED_MAX)
        return apply_refuse(a, "Role %.40s has reached the limit of %d supplied certificates: remove unused ones first",
                            c->role, CERTIFICATES_SUPPLIED_MAX);
    uint64_t bytes = c->dns_hook ? c->dns_hook->sealed.len : strlen(c->chain) + strlen(c->names) + c->key->sealed.len;
    const char *full = growth_refusal(a->state, NULL, bounds_count(RECORD_CERTIFICATE, bytes));
    return full ? apply_refuse(a, "%s", full) : OUTCOME_OK;
}

/* A full state does not stop orders, because a site would lose its certificate. The number of records bounds them. */
enum outcome_code apply_certificate_set(struct apply *a, const Conclave__Log__CertificateSet *c) {
    enum outcome_code code = record_check(a, c->name, c->role);
    if (code == OUTCOME_OK && c->has_ordered) code = revision_check(a, c->name, c->ordered);
    if (code != OUTCOME_OK) return code;
    if (!set_is_valid(c, state_certificate(a->state, c->name))) return apply_refuse(a, "The certificate is malformed");
    if (key_is_outdated(a->state, c->key) || key_is_outdated(a->state, c->dns_hook))
        return apply_refuse(a, SEAL_KEY_OUTDATED);
    if (!c->has_ordered && supply_check(a, c) != OUTCOME_OK) return OUTCOME_REFUSED;
    struct certificate *record = certificate_change(a->state, c->name);
    /* A new hook keeps the certificate, which serves until the hook has worked. */
    if (!c->dns_hook || !record->chain.len) chain_store(a, record, c);
    if (c->dns_hook || c->source != CERTIFICATE_WILDCARD)
        value_store(record->hook_key_id, &record->sealed_hook, c->dns_hook);
    text_set(&record->role, c->role);
    text_set(&record->error, "");
    record->source = c->source;
    record->privileged = c->privileged;
    record->failures = 0;
    record->requested = record->retired = false;
    if (c->history) history_store(record, c->history);
    return OUTCOME_OK;
}

enum outcome_code apply_certificate_fail(struct apply *a, const Conclave__Log__CertificateFail *c) {
    enum outcome_code code = record_check(a, c->name, c->role);
    if (code == OUTCOME_OK) code = revision_check(a, c->name, c->ordered);
    if (code != OUTCOME_OK) return code;
    if (!text_fits(c->error, CERTIFICATE_TEXT_MAX)) return apply_refuse(a, "The error is too long");
    struct certificate *record = certificate_change(a->state, c->name);
    if (record->source == CERTIFICATE_ACME && !record->retired) text_set(&record->role, c->role);
    text_set(&record->error, c->error);
    record->failed_wall_ms = a->wall_ms;
    history_store(record, c->history);
    return OUTCOME_OK;
}

enum outcome_code apply_certificate_request(struct apply *a, const Conclave__Log__CertificateRequest *c) {
    const struct certificate *known = state_certificate(a->state, c->name);
    if (record_check(a, c->name, "") != OUTCOME_OK) return OUTCOME_REFUSED;
    if (known && known->requested) return OUTCOME_NO_CHANGE;
    certificate_change(a->state, c->name)->requested = true;
    return OUTCOME_OK;
}

/* A user's removal keeps the history of orders, because it could otherwise be used to evade the rate limits. */
enum outcome_code apply_certificate_remove(struct apply *a, const Conclave__Log__CertificateRemove *c) {
    const struct certificate *known = state_certificate(a->state, c->name);
    if (!known ||
        (c->has_unused ? known->source != CERTIFICATE_ACME : known->source == CERTIFICATE_ACME && !known->retired)) {
        (void)apply_refuse(a, "%.100s has no supplied or wildcard certificate: see conclave site ls", c->name);
        return OUTCOME_NOT_FOUND;
    }
    if (c->has_unused) {
        enum outcome_code code = revision_check(a, c->name, c->unused);
        if (code == OUTCOME_OK) certificate_drop(a->state, known);
        return code;
    }
    if (c->retire && known->retired) return OUTCOME_NO_CHANGE;
    struct certificate *record = certificate_change(a->state, c->name);
    record->retired = c->retire && record->chain.len;
    if (!record->retired) {
        chain_store(a, record, &(Conclave__Log__CertificateSet){0});
        record->privileged = false;
    }
    value_store(record->hook_key_id, &record->sealed_hook, NULL);
    text_set(&record->error, "");
    record->source = CERTIFICATE_ACME;
    record->requested = false;
    record->failures = 0;
    return OUTCOME_OK;
}
