/* SPDX-License-Identifier: Apache-2.0
 * The input is read as the proxy's routes and certificates, as the output of uacme, and as a certificate chain. */
#include <string.h>

#include "base/check.h"
#include "fuzz_text.h"
#include "scheduler/sites/acme_client.h"
#include "scheduler/sites/x509.h"
#include "scheduler/state/sites/certificates.h"
#include "wire/overlay/proxy_file.h"
#include "wire/utf8.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);

static size_t copies_of(const void *ctx, uint32_t address, uint32_t ret[PROXY_FILE_COPIES_MAX]) {
    (void)ctx;
    ret[0] = address + 1;
    ret[1] = address + 2;
    return address % 3;
}

static void routes_check(const uint8_t *data, size_t len) {
    struct buf file;
    buf_init(&file, 1 << 20);
    if (len && proxy_file_expand((const char *)data, len, copies_of, NULL, &file))
        CHECK(!memchr(file.data, PROXY_FILE_MARK, file.len));
    buf_done(&file);
}

static void certificates_check(const uint8_t *data, size_t len) {
    struct buf part, file;
    buf_init(&part, 1 << 20);
    buf_init(&file, 1 << 22);
    if (len && buf_append(&part, data, len) == 0 && proxy_file_keep_certificates(&part, &part, &file))
        CHECK(file.len <= 2 * len + strlen(PROXY_CERTIFICATES_BEGIN PROXY_CERTIFICATES_END));
    buf_done(&part);
    buf_done(&file);
}

static void output_check(const char *text, struct arena *arena) {
    Conclave__SiteWork__Issue issue = CONCLAVE__SITE_WORK__ISSUE__INIT;
    acme_client_explain(text, arena, &issue);
    CHECK(issue.has_failure && strlen(issue.error) <= CERTIFICATE_TEXT_MAX);
    CHECK(utf8_text_valid((const uint8_t *)issue.error, strlen(issue.error)));
}

static void chain_check(const char *text, struct arena *arena) {
    char name[CERTIFICATE_NAME_MAX + 1];
    struct x509_chain chain;
    if (x509_chain_read(text, NULL, arena, &chain, NULL)) return;
    CHECK(!strpbrk(chain.pem, "{}") && chain.begins_wall_ms < chain.expires_wall_ms);
    for (const char *names = chain.names; names_next(&names, name);)
        CHECK(certificate_name_valid(name) || !strcmp(name, NAME_UNSAFE));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
    char *text = fuzz_text((const char *)data, len);
    struct arena arena;
    arena_init(&arena, 16 << 20);
    routes_check(data, len);
    certificates_check(data, len);
    output_check(text, &arena);
    chain_check(text, &arena);
    arena_done(&arena);
    free(text);
    return 0;
}
