/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/sites/certificates.h"

#include <string.h>

#include "base/hash.h"
#include "scheduler/state/state_private.h"

#define LABEL_BYTES_MAX 63

static uint64_t hash_of(const char *name) {
    return hash64_of(name, strlen(name));
}

static bool has_name(const void *state, const void *name, uint64_t number) {
    const struct certificate *c = slab_get(&((const struct state *)state)->certificates, number);
    return !strcmp(c->name, name);
}

const struct certificate *state_certificate(const struct state *state, const char *name) {
    uint64_t number = map_get(&state->certificate_names, hash_of(name), has_name, state, name);
    return number ? slab_get(&state->certificates, number) : NULL;
}

const struct certificate *state_certificate_numbered(const struct state *state, uint64_t number) {
    return number ? slab_get(&state->certificates, number) : NULL;
}

const struct certificate *certificate_after(const struct state *state, const struct certificate *c) {
    uint64_t number;
    return slab_next(&state->certificates, c ? c->number + 1 : 0, &number);
}

const struct acme_account *state_acme_account(const struct state *state) {
    return slab_get(&state->acme_accounts, state->acme_account_last);
}

bool state_has_certificates(const struct state *state) {
    return slab_count(&state->certificates) || state_acme_account(state);
}

uint64_t state_certificate_revision(const struct state *state) {
    return state->certificate_revision;
}

uint64_t role_team(const char *role) {
    return hash64_of(role, strcspn(role, "/"));
}

bool certificate_name_valid(const char *name) {
    if (strlen(name) > CERTIFICATE_NAME_MAX) return false;
    for (const char *label = strncmp(name, "*.", 2) ? name : name + 2;; label++) {
        size_t len = strspn(label, "abcdefghijklmnopqrstuvwxyz0123456789-_");
        if (len == 0 || len > LABEL_BYTES_MAX || *label == '-') return false;
        label += len;
        if (*label != '.') return !*label;
    }
}

bool names_next(const char **names, char ret[CERTIFICATE_NAME_MAX + 1]) {
    const char *name = *names + strspn(*names, " ");
    size_t len = strcspn(name, " ");
    *names = name + len;
    if (len > CERTIFICATE_NAME_MAX) len = CERTIFICATE_NAME_MAX;
    memcpy(ret, name, len);
    ret[len] = '\0';
    return len > 0;
}

bool names_have(const char *names, const char *name) {
    const size_t len = strlen(name);
    for (const char *at = names; len && (at = strstr(at, name)); at++)
        if ((at == names || at[-1] == ' ') && (!at[len] || at[len] == ' ')) return true;
    return false;
}

bool names_cover(const char *names, const char *name) {
    const char *domain = strchr(name, '.');
    char one[CERTIFICATE_NAME_MAX + 1];
    while (names_next(&names, one))
        if (!strcmp(one, name) || (domain && name_is_wildcard(one) && !strcmp(one + 1, domain))) return true;
    return false;
}

struct certificate *certificate_change(struct state *state, const char *name) {
    const struct certificate *known = state_certificate(state, name);
    struct certificate *c = known ? tally_touch(state, RECORD_CERTIFICATE, known->number)
                                  : record_put(state, RECORD_CERTIFICATE, ++state->certificate_last);
    if (!known) {
        text_set(&c->name, name);
        c->source = CERTIFICATE_ACME;
        map_put(&state->certificate_names, hash_of(name), c->number);
    }
    c->revision = ++state->certificate_revision;
    return c;
}

void certificate_drop(struct state *state, const struct certificate *c) {
    (void)map_drop(&state->certificate_names, hash_of(c->name), c->number);
    state->certificate_revision++;
    record_drop(state, RECORD_CERTIFICATE, c->number);
}

const char *certificates_link(struct state *state) {
    for (const struct certificate *c = NULL; (c = certificate_after(state, c));) {
        if (state_certificate(state, c->name)) return "the name of a certificate";
        map_put(&state->certificate_names, hash_of(c->name), c->number);
    }
    return certificates_fault(state);
}

static bool is_sealed(struct bytes value) {
    return value.len > SECRET_SEAL_BYTES;
}

const char *certificates_fault(const struct state *state) {
    const struct acme_account *account = state_acme_account(state);
    if (slab_count(&state->certificates) > CERTIFICATES_MAX) return "there are too many certificates";
    if (account && account->sealed.len && !is_sealed(account->sealed)) return "the ACME account is malformed";
    for (const struct certificate *c = NULL; (c = certificate_after(state, c));) {
        if (!certificate_name_valid(c->name) || c->source < CERTIFICATE_ACME || c->source > CERTIFICATE_WILDCARD ||
            c->revision > state->certificate_revision || state_certificate(state, c->name) != c)
            return "a certificate is malformed";
        if (c->chain.len && (!is_sealed(c->sealed) || c->begins_wall_ms >= c->expires_wall_ms))
            return "a certificate lacks its key or its dates";
        if (c->source == CERTIFICATE_WILDCARD && !is_sealed(c->sealed_hook)) return "a wildcard lacks its hook";
    }
    return NULL;
}
