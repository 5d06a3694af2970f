/* SPDX-License-Identifier: Apache-2.0
 * Imports Traefik's acme.json, which has this form for each resolver, with the PEM texts in Base64:
 *
 *     {"le": {"Certificates": [{"domain": {"main": NAME, "sans": [NAME]}, "certificate": CHAIN, "key": KEY}]}} */
#include <jansson.h>
#include <string.h>

#include "base/check.h"
#include "cli/proxy/proxy.h"
#include "wire/json_lex.h"

/* Returns NULL if the member is not Base64. */
static char *pem_decode(struct arena *arena, const json_t *member) {
    size_t len = json_string_length(member), decoded_len = 0;
    char *pem = arena_alloc(arena, len + 4);
    CHECK(pem);
    if (!len || json_base64_decode((const uint8_t *)json_string_value(member), len, (uint8_t *)pem, &decoded_len))
        return NULL;
    pem[decoded_len] = '\0';
    return pem;
}

/* Traefik never removes a certificate, so the file may have expired ones, which the masters reject. */
static int name_import(struct service_client *c, const char *name, const Conclave__Sites__CertificatePut *put,
                       unsigned *count) {
    if (!name) return 0;
    if (*name == '*') {
        service_warn("skipped the certificate for %.100s, because a wildcard requires a DNS hook", name);
        return 0;
    }
    int rc = service_post(c, API_BODY(put_site_certificate, put, NULL, .name = name), NULL);
    *count += rc == 0;
    if (rc != ERR_INVALID) return rc;
    service_warn("skipped the certificate for %.100s: %s", name, c->err.text);
    c->err = (struct err){0};
    return 0;
}

static int certificate_import(struct service_client *c, const json_t *entry, unsigned *count) {
    const json_t *domain = json_object_get(entry, "domain"), *others = json_object_get(domain, "sans");
    Conclave__Sites__CertificatePut put = CONCLAVE__SITES__CERTIFICATE_PUT__INIT;
    put.chain = pem_decode(&c->arena, json_object_get(entry, "certificate"));
    put.key = pem_decode(&c->arena, json_object_get(entry, "key"));
    put.has_renew = put.renew = true;
    int rc = name_import(c, json_string_value(json_object_get(domain, "main")), &put, count);
    for (size_t i = 0; rc == 0 && i < json_array_size(others); i++)
        rc = name_import(c, json_string_value(json_array_get(others, i)), &put, count);
    return rc;
}

int acme_storage_import(struct example *e) {
    struct service_client *c = &e->client;
    const char *path = example_variable(e->stored, RESOLVER_VARIABLE("STORAGE"));
    char *text = NULL;
    json_error_t error;
    unsigned count = 0;
    if (container_run(e, "[ ! -e \"$1\" ] || cat \"$1\"", *path ? path : "acme.json", &text))
        return err_wrap(&c->err, "cannot read the proxy's certificates");
    json_t *resolvers = json_loads(*text ? text : "{}", 0, &error);
    /* The parser's own message might quote a key. */
    if (!resolvers)
        return err_set(&c->err, ERR_PARSE,
                       "invalid JSON in line %d of the proxy's %.100s; Traefik may be writing it, so "
                       "try again",
                       error.line, path);
    const json_t *certificates = json_object_get(json_object_get(resolvers, "le"), "Certificates");
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < json_array_size(certificates); i++)
        rc = certificate_import(c, json_array_get(certificates, i), &count);
    json_decref(resolvers);
    if (rc == 0) service_say(c, "imported the certificates of %u %s", count, count == 1 ? "name" : "names");
    return rc;
}
