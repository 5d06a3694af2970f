/* SPDX-License-Identifier: Apache-2.0
 * Supplies, removes and renews the certificates of sites, and sets the certificate authority. */
#include <string.h>

#include "conclave/sites.pb-c.h"
#include "scheduler/api/changes/proposal.h"
#include "scheduler/api/handlers.h"
#include "scheduler/api/sites/site_calls.h"
#include "scheduler/sites/sealed_values.h"
#include "scheduler/sites/x509.h"
#include "wire/web_url.h"

#define CLOCK_SLACK_MS 300000

struct change {
    struct call *call;
    const struct site_context *context;
    char name[CERTIFICATE_NAME_MAX + 1];
    const struct site_entry *site;    /* NULL unless a rule has the name */
    const struct certificate *record; /* or NULL */
    bool is_admin;
    bool still_served;
    struct err err;
};

static bool change_begin(struct call *call, struct change *c) {
    *c = (struct change){.call = call, .is_admin = caller_may(call->caller, RIGHT_ADMIN)};
    if (!call_site_name(call, c->name) || !(c->context = call_sites(call))) return false;
    c->site = site_table_find(&c->context->table, c->name);
    if (c->site && !c->site->route_count) c->site = NULL;
    c->record = state_certificate(call->lead->state, c->name);
    return true;
}

static void change_end(struct change *c, int rc, const struct command *command) {
    Conclave__Sites__Changed draft = CONCLAVE__SITES__CHANGED__INIT;
    draft.name = c->name;
    draft.has_still_served = draft.still_served = c->still_served;
    if (rc == ERR_BUSY)
        reply_unavailable(c->call->x, c->err.text);
    else if (rc)
        call_reply_text(c->call, rc == ERR_EXISTS ? 409 : err_http_status(rc), c->err.text);
    else if (command)
        call_propose(c->call, command, &draft.base);
    else
        call_succeed(c->call, &draft.base);
}

static bool runs_in(const struct change *c, const char *role) {
    return c->is_admin || (*role && caller_runs(c->call->caller, role, NULL));
}

static int name_check(struct change *c) {
    if (c->is_admin) return 0;
    if (name_is_wildcard(c->name))
        return err_set(&c->err, ERR_FORBIDDEN, "A wildcard certificate requires the admin permission");
    if (c->site && !runs_in(c, c->site->routes[0]->role))
        return err_set(&c->err, ERR_FORBIDDEN, "%.100s belongs to another role", c->name);
    return 0;
}

/* The owner of a name may replace what another role has left there, but not what an administrator has supplied. */
static int record_check(struct change *c) {
    if (c->is_admin || !c->record || !c->record->chain.len) return 0;
    if (c->record->privileged)
        return err_set(&c->err, ERR_FORBIDDEN, "Only an administrator can change the certificate of %.100s", c->name);
    if (!c->site && !runs_in(c, c->record->role))
        return err_set(&c->err, ERR_FORBIDDEN, "%.100s belongs to another role", c->name);
    return 0;
}

/* ---- supplying ---- */

static int hook_read(struct change *c, const Conclave__Sites__CertificatePut *put, Conclave__Log__CertificateSet *set) {
    const ProtobufCBinaryData hook = put->dns_hook;
    if (put->chain || put->key || put->renew || !name_is_wildcard(c->name))
        return err_set(&c->err, ERR_INVALID, "A DNS hook requires a name such as *.example.com, and no chain or key");
    if (hook.len < 2 || hook.len > CERTIFICATE_VALUE_BYTES_MAX || memcmp(hook.data, "#!", 2) != 0)
        return err_set(&c->err, ERR_INVALID, "The DNS hook must be a script of at most 64 KB that begins with #!");
    const uint8_t *line_end = memchr(hook.data, '\n', hook.len);
    if (line_end && line_end[-1] == '\r')
        return err_set(&c->err, ERR_INVALID, "The DNS hook has Windows line endings: convert it with dos2unix");
    set->source = CERTIFICATE_WILDCARD;
    return value_seal(c->call->lead->keyring, (struct value_label){SEALED_DNS_HOOK, c->name}, hook, c->call->arena,
                      &set->dns_hook, &c->err);
}

static int chain_check(struct change *c, const struct x509_chain *chain, const char *role) {
    const uint64_t now_wall_ms = sites_circumstances(c->call->parts->sites).now_wall_ms;
    char foreign[CERTIFICATE_NAME_MAX + 1] = "";
    if (!names_cover(chain->names, c->name))
        return err_set(&c->err, ERR_INVALID, "The certificate is not valid for %.70s, but for: %.100s", c->name,
                       chain->names);
    if (chain->expires_wall_ms <= now_wall_ms) return err_set(&c->err, ERR_INVALID, "The certificate has expired");
    if (chain->begins_wall_ms > now_wall_ms + CLOCK_SLACK_MS)
        return err_set(&c->err, ERR_INVALID, "The certificate is not valid yet");
    if (!c->is_admin) site_table_foreign_name(&c->context->table, chain->names, role, foreign);
    if (name_is_wildcard(foreign))
        return err_set(&c->err, ERR_FORBIDDEN,
                       "The certificate has a wildcard or an IP address, so only an administrator can supply it");
    if (*foreign)
        return err_set(&c->err, ERR_FORBIDDEN,
                       "The certificate is also valid for %.100s, which role %.40s does not own", foreign, role);
    return 0;
}

static int chain_read(struct change *c, const Conclave__Sites__CertificatePut *put,
                      Conclave__Log__CertificateSet *set) {
    struct x509_chain chain;
    if (!put->chain || !put->key)
        return err_set(&c->err, ERR_INVALID, "The body must contain 'chain' and 'key', or 'dns_hook'");
    if (put->renew && (!c->is_admin || name_is_wildcard(c->name)))
        return err_set(&c->err, ERR_FORBIDDEN, "'renew' requires the admin permission, and a name without a wildcard");
    int rc = x509_chain_read(put->chain, put->key, c->call->arena, &chain, &c->err);
    if (rc == 0) rc = chain_check(c, &chain, set->role);
    if (rc == 0)
        rc = value_seal(c->call->lead->keyring, (struct value_label){SEALED_SITE_KEY, c->name},
                        value_of_text(chain.key), c->call->arena, &set->key, &c->err);
    if (rc) return rc;
    value_erase(value_of_text(chain.key));
    x509_chain_describe(&chain, set);
    set->source = put->renew ? CERTIFICATE_ACME : CERTIFICATE_SUPPLIED;
    return 0;
}

/* An import must not replace a certificate that the cluster has renewed since, or that a user has supplied. */
static bool is_outdated_import(const struct change *c, const Conclave__Log__CertificateSet *set) {
    return set->source == CERTIFICATE_ACME && c->record && c->record->chain.len &&
           keys_find(keyring_keys(c->call->lead->keyring), c->record->key_id) &&
           (c->record->source != CERTIFICATE_ACME || c->record->expires_wall_ms >= set->expires_wall_ms);
}

void serve_put_site_certificate(struct call *call) {
    Conclave__Log__CertificateSet set = CONCLAVE__LOG__CERTIFICATE_SET__INIT;
    struct change c;
    if (!change_begin(call, &c)) return;
    const Conclave__Sites__CertificatePut *put = call_body(call, NULL);
    set.name = c.name;
    set.role = c.site ? c.site->routes[0]->role : (char *)call->args->role;
    if (!*set.role && !c.is_admin) set.role = (char *)"*";
    set.has_privileged = set.privileged = c.is_admin && put && !put->renew;
    int rc = name_check(&c);
    /* The parser's own message might quote the key. */
    if (rc == 0 && !put)
        rc = err_set(&c.err, ERR_INVALID, "The body must be a JSON object with 'chain' and 'key', or 'dns_hook'");
    if (rc == 0 && !runs_in(&c, set.role))
        rc = err_set(&c.err, ERR_FORBIDDEN,
                     "User '%s' lacks the 'run %.50s' permission: choose a permitted role (--role)", call->principal,
                     set.role);
    if (rc == 0) rc = record_check(&c);
    if (rc == 0) rc = put->has_dns_hook ? hook_read(&c, put, &set) : chain_read(&c, put, &set);
    change_end(&c, rc, rc == 0 && is_outdated_import(&c, &set) ? NULL : COMMAND_OF(certificate_set, &set));
}

/* ---- removing and renewing ---- */

void serve_delete_site_certificate(struct call *call) {
    struct change c;
    if (!change_begin(call, &c)) return;
    int rc = name_check(&c);
    if (rc == 0) rc = record_check(&c);
    c.still_served = !call->args->immediately && c.record && c.context->delivery == PROXY_GETS_CERTIFICATES &&
                     c.record->expires_wall_ms > sites_circumstances(call->parts->sites).now_wall_ms &&
                     site_table_depends_on(&c.context->table, c.record->number);
    change_end(&c, rc,
               COMMAND(certificate_remove, .name = c.name, .has_retire = c.still_served, .retire = c.still_served));
}

static int renewal_check(struct change *c) {
    const struct site_entry *entry = site_table_find(&c->context->table, c->name);
    const struct site_circumstances circumstances = sites_circumstances(c->call->parts->sites);
    if (!entry) return err_set(&c->err, ERR_NOT_FOUND, "Site %.100s not found: see conclave site ls", c->name);
    if (!context_proxy(c->context))
        return err_set(&c->err, ERR_EXISTS, "The cluster has no proxy: run conclave proxy up --every-host");
    if (circumstances.delivery != PROXY_GETS_CERTIFICATES)
        return err_set(&c->err, ERR_EXISTS, "The single proxy orders its own certificates: run conclave restart %s",
                       circumstances.proxy);
    if (c->site && c->site->defers_order)
        return err_set(
            &c->err, ERR_EXISTS,
            "The order for %.70s waits until the other names of its certificate have their own: see conclave site ls",
            c->name);
    if (c->site ? c->site->is_covered || !c->site->needs_certificate
                : c->record && c->record->source != CERTIFICATE_WILDCARD)
        return err_set(&c->err, ERR_EXISTS, "The cluster orders no certificate for %.70s: see conclave site show %.70s",
                       c->name, c->name);
    return 0;
}

void serve_renew_site_certificate(struct call *call) {
    struct change c;
    if (!change_begin(call, &c)) return;
    int rc = name_check(&c);
    if (rc == 0) rc = renewal_check(&c);
    change_end(&c, rc, COMMAND(certificate_request, .name = c.name));
}

/* ---- the certificate authority ---- */

void serve_get_acme_settings(struct call *call) {
    const struct acme_account *account = state_acme_account(call->lead->state);
    Conclave__Sites__Acme out = CONCLAVE__SITES__ACME__INIT;
    out.server = account ? account->server : (char *)"";
    out.email = account ? account->email : (char *)"";
    out.ca = account ? account->ca : (char *)"";
    out.has_order_limit = true;
    out.order_limit = account ? account->order_limit : 0;
    reply_message(call->x, &out.base);
}

static int acme_check(const Conclave__Sites__Acme *acme, struct arena *arena, struct err *err) {
    struct x509_chain chain;
    if (acme->server && *acme->server &&
        (!web_url_valid(acme->server, strlen(acme->server)) ||
         strncmp(acme->server, "https://", strlen("https://")) != 0))
        return err_set(err, ERR_INVALID, "The ACME server must be an https:// URL");
    if (acme->email && *acme->email && (!strchr(acme->email, '@') || strpbrk(acme->email, " \t\r\n\"\\,<>")))
        return err_set(err, ERR_INVALID, "The ACME email must be one address, such as admin@example.com");
    if (acme->ca && *acme->ca && x509_chain_read(acme->ca, NULL, arena, &chain, err))
        return err_wrap(err, "Invalid CA for the ACME server");
    return 0;
}

void serve_set_acme_settings(struct call *call) {
    const Conclave__Sites__Acme *acme = call_body_or_reply(call);
    Conclave__Sites__Changed draft = CONCLAVE__SITES__CHANGED__INIT;
    struct err err;
    if (!acme) return;
    if (acme_check(acme, call->arena, &err))
        call_reply_text(call, 400, err.text);
    else
        call_propose(call,
                     COMMAND(acme_set, .server = acme->server, .email = acme->email, .ca = acme->ca,
                             .has_order_limit = acme->has_order_limit, .order_limit = acme->order_limit),
                     &draft.base);
}
