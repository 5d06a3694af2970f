/* SPDX-License-Identifier: Apache-2.0
 * conclave site set-cert, rm-cert and renew. */
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "cli/service/project.h"
#include "cli/service/show.h"
#include "cli/site/order_wait.h"
#include "cli/site/pem.h"
#include "cli/term/interrupt.h"
#include "net/tls_cert.h"
#include "scheduler/state/sites/certificates.h"

#define FILE_BYTES_MAX (1u << 20)
#define WAIT_MAX_MS    86400000
#define SUPPLY_MS      3000 /* These two limit the wait for the proxy's hosts. */
#define REMOVAL_MS     10000
#define POLL_MS        100
#define RELOAD_MS      300 /* for Traefik, which reads a changed file within 100 ms */

struct change {
    struct service_client client;
    struct order_wait wait;
    char name[SITE_NAME_BYTES];
    const char *role, *certificate_path, *key_path, *hook_path;
    bool detach, now;
};

#define ORDER_FLAGS(s)                                                                                                 \
    {"detach,d", FLAG_BOOL, &(s).detach, 0, 0, false, "", "return without waiting for the order"}, {                   \
        "wait", FLAG_TIME, &(s).wait.limit_ms, 1, WAIT_MAX_MS, false, "DURATION",                                      \
            "time to wait for the order (default: 5m, or 17m for a wildcard)"                                          \
    }

static void buf_erase(struct buf *b) {
    if (b->len) explicit_bzero(b->data, b->len);
    buf_done(b);
}

static const char *path_text(const char *path) {
    return strcmp(path, "-") ? path : "standard input";
}

/* Sends a change that causes an order. */
static int order_cause(struct change *s, const struct api_call *call, const char *done) {
    struct service_client *c = &s->client;
    s->wait.name = s->name;
    int rc = s->detach ? 0 : order_wait_begin(c, &s->wait);
    if (rc == 0) rc = service_post(c, call, &c->sent);
    if (rc) return rc;
    c->sent = true;
    service_say(c, "%s: %s", s->name, done);
    return s->detach ? 0 : order_wait_finish(c, &s->wait);
}

static int change_end(struct change *s, int rc, const Conclave__Sites__Changed *changed) {
    if (rc == 0 && changed && s->client.o.output != OUTPUT_TABLE) print_row(&changed->base);
    return service_client_end(&s->client, rc);
}

/* Waits until every host of the proxy has the current certificates. Sets *ret to a text about the others, or NULL. */
static int delivery_wait(struct change *s, uint64_t limit_ms, const char **ret) {
    struct service_client *c = &s->client;
    for (const uint64_t end_ms = clock_mono_ms() + limit_ms;; interrupt_sleep_ms(POLL_MS)) {
        SiteList *list = NULL;
        int rc = service_get(c, API(list_sites, &list, .limit = 1));
        if (rc) return rc;
        *ret = list->outdated;
        if (!*ret || clock_mono_ms() >= end_ms || interrupted()) return 0;
    }
}

/* ---- set-cert ---- */

static int hook_set(struct change *s, Conclave__Sites__Changed **ret) {
    Conclave__Sites__CertificatePut put = CONCLAVE__SITES__CERTIFICATE_PUT__INIT;
    struct buf hook;
    buf_init(&hook, CERTIFICATE_VALUE_BYTES_MAX);
    int rc = project_bytes_append(s->hook_path, &hook, &s->client.err);
    put.has_dns_hook = true;
    put.dns_hook = (ProtobufCBinaryData){hook.len, hook.data};
    if (rc == 0) rc = order_cause(s, API_BODY(put_site_certificate, &put, ret, .name = s->name), "DNS hook stored");
    if (!s->detach) *ret = NULL; /* The wait has printed the site. */
    buf_erase(&hook);
    return rc;
}

static int pair_read(struct change *s, struct buf *chain, struct buf *key) {
    const char *key_path = s->key_path ? s->key_path : s->certificate_path;
    struct err *err = &s->client.err;
    struct buf file;
    buf_init(&file, FILE_BYTES_MAX);
    int rc = project_bytes_append(s->certificate_path, &file, err);
    if (rc == 0) rc = pem_extract(&file, path_text(s->certificate_path), PEM_CERTIFICATES, chain, err);
    if (rc == 0 && strcmp(key_path, s->certificate_path) != 0) {
        buf_erase(&file);
        rc = project_bytes_append(key_path, &file, err);
    }
    if (rc == 0) {
        rc = pem_extract(&file, path_text(key_path), PEM_PRIVATE_KEY, key, err);
        if (rc == ERR_NOT_FOUND && !s->key_path)
            (void)err_set(err, rc, "%.120s contains no private key; specify its file with --key", path_text(key_path));
    }
    buf_erase(&file);
    return rc;
}

/* Warns if visitors will not get the certificate. It is stored even if the site cannot be read. */
static void supplied_report(struct change *s) {
    struct service_client *c = &s->client;
    SiteList *list = NULL;
    char when[32];
    const char *outdated;
    if (!s->detach) (void)delivery_wait(s, SUPPLY_MS, &outdated); /* The site's note has the result. */
    const SiteRow *site = site_get(c, s->name, &c->arena, &list) ? NULL : list->sites[0];
    const SiteCertificate *certificate = site ? site->certificate : NULL;
    if (certificate && certificate->has_expires_wall_ms && !strcmp(certificate->source, "supplied"))
        service_say(c, "%s: certificate stored, valid until %s", s->name,
                    service_time_text(certificate->expires_wall_ms, when));
    else
        service_say(c, "%s: certificate stored", s->name);
    c->says_on_stderr = true;
    if (site && (!list->proxy || strcmp(list->proxy->kind, "every-host") != 0))
        service_say(c, "conclave: warning: the certificate is not served until you run conclave proxy up --every-host");
    else if (site && site->note)
        service_say(c, "conclave: note: %s: %s", s->name, site->note);
}

static int pair_set(struct change *s, Conclave__Sites__Changed **ret) {
    Conclave__Sites__CertificatePut put = CONCLAVE__SITES__CERTIFICATE_PUT__INIT;
    struct service_client *c = &s->client;
    struct buf chain, key;
    buf_init(&chain, CERTIFICATE_VALUE_BYTES_MAX);
    buf_init(&key, CERTIFICATE_VALUE_BYTES_MAX);
    int rc = pair_read(s, &chain, &key);
    put.chain = (char *)chain.data;
    put.key = (char *)key.data;
    if (rc == 0)
        rc = service_post(c, API_BODY(put_site_certificate, &put, ret, .name = s->name, .role = s->role), &c->sent);
    buf_erase(&key);
    if (rc == 0) supplied_report(s);
    if (rc == 0 && tls_chain_lacks_issuer(put.chain))
        service_say(c,
                    "conclave: warning: %s lacks the certificate of its issuer, so many clients will reject it: "
                    "append the intermediate certificates, or that of your private CA, and run this command again",
                    path_text(s->certificate_path));
    buf_done(&chain);
    return rc;
}

static int sources_check(struct change *s) {
    struct err *err = &s->client.err;
    if (s->hook_path && (s->certificate_path || s->key_path || s->role))
        return err_set(err, ERR_INVALID, "--dns-hook cannot be combined with --cert, --key or --role");
    if (s->hook_path && !name_is_wildcard(s->name))
        return err_set(err, ERR_INVALID, "--dns-hook requires a wildcard name such as '*.example.com'");
    if (s->hook_path || s->certificate_path) return 0;
    if (s->key_path || isatty(STDIN_FILENO))
        return err_set(err, ERR_INVALID,
                       "specify the certificate with --cert FILE, or a DNS hook with --dns-hook FILE");
    s->certificate_path = "-";
    return 0;
}

CLI_COMMAND("site", "set-cert", site_set_cert_main, "NAME",
            .help = "supply your own certificate, or order a wildcard certificate",
            .about = "A FILE of - is standard input. Without flags, the chain and the key are read from standard "
                     "input.\nThe leader runs the DNS hook as: HOOK present|cleanup _acme-challenge.DOMAIN. VALUE",
            .examples = "conclave site set-cert shop.example.com --cert fullchain.pem --key key.pem\n"
                        "conclave site set-cert '*.example.com' --dns-hook hook.sh\n");
int site_set_cert_main(int argc, char **argv) {
    static struct change s;
    const struct flag table[] = {
        OPTION_FLAGS(s.client.o),
        {"cert", FLAG_STRING, &s.certificate_path, 1, 3000, false, "FILE",
         "PEM certificate chain, beginning with the site's certificate"},
        {"key", FLAG_STRING, &s.key_path, 1, 3000, false, "FILE", "PEM private key (default: the file of --cert)"},
        {"role", FLAG_STRING, &s.role, 1, 255, false, "ROLE",
         "role that owns the certificate, if no rule has NAME yet"},
        {"dns-hook", FLAG_STRING, &s.hook_path, 1, 3000, false, "FILE",
         "script that creates the DNS records for a wildcard certificate"},
        ORDER_FLAGS(s),
        {0}};
    Conclave__Sites__Changed *changed = NULL;
    int rest, code;
    if (service_client_begin(&s.client, table, argc, argv, &rest, &code)) return code;
    if (site_name_parse(argv[rest], s.name, &s.client.err) || sources_check(&s)) return usage_error(&s.client.err);
    int rc = s.hook_path ? hook_set(&s, &changed) : pair_set(&s, &changed);
    return change_end(&s, rc, changed);
}

/* ---- rm-cert and renew ---- */

static int removal_confirm(struct change *s) {
    struct service_client *c = &s->client;
    const char *outdated = NULL;
    int rc = delivery_wait(s, REMOVAL_MS, &outdated);
    if (rc) return err_wrap(&c->err, "the certificate was removed, but the proxy may still serve it");
    if (!outdated) {
        interrupt_sleep_ms(RELOAD_MS);
        return 0;
    }
    c->says_on_stderr = true;
    service_say(c, "conclave: %s: the certificate was removed from the cluster's state, but %s", s->name, outdated);
    service_say(c,
                "Run systemctl restart conclave-agent there, or power the host off; see conclave agent ls. Then check "
                "with conclave site show '%s'",
                s->name);
    return 1;
}

CLI_COMMAND("site", "rm-cert", site_rm_cert_main, "NAME", .help = "remove a supplied or wildcard certificate",
            .about = "The cluster then orders a certificate for each site that was served with it. The removed one is "
                     "served until then, unless you pass --now.");
int site_rm_cert_main(int argc, char **argv) {
    static struct change s;
    const struct flag table[] = {
        OPTION_FLAGS(s.client.o),
        {"now", FLAG_BOOL, &s.now, 0, 0, false, "", "stop serving it at once, for example if its key is compromised"},
        {0}};
    Conclave__Sites__Changed *changed = NULL;
    int rest, code;
    if (service_client_begin(&s.client, table, argc, argv, &rest, &code)) return code;
    if (site_name_parse(argv[rest], s.name, &s.client.err)) return usage_error(&s.client.err);
    int rc = service_post(&s.client, API(delete_site_certificate, &changed, .name = s.name, .immediately = s.now),
                          &s.client.sent);
    if (rc == 0 && s.now) rc = removal_confirm(&s);
    if (rc == 0) service_say(&s.client, "%s: certificate removed", s.name);
    if (rc == 0 && changed && changed->still_served)
        service_say(&s.client,
                    "It is served until its sites have new certificates; see conclave site ls. To stop serving it at "
                    "once, run conclave site rm-cert --now '%s'",
                    s.name);
    return change_end(&s, rc, changed);
}

CLI_COMMAND("site", "renew", site_renew_main, "NAME", .help = "order a site's certificate now",
            .about = "The cluster renews certificates automatically. Use this command after you fix the cause of a "
                     "failed order.");
int site_renew_main(int argc, char **argv) {
    static struct change s = {.wait.is_renewal = true};
    const struct flag table[] = {OPTION_FLAGS(s.client.o), ORDER_FLAGS(s), {0}};
    Conclave__Sites__Changed *changed = NULL;
    int rest, code;
    if (service_client_begin(&s.client, table, argc, argv, &rest, &code)) return code;
    if (site_name_parse(argv[rest], s.name, &s.client.err)) return usage_error(&s.client.err);
    int rc = order_cause(&s, API(renew_site_certificate, &changed, .name = s.name), "order requested");
    return change_end(&s, rc, s.detach ? changed : NULL);
}
