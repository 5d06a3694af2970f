/* SPDX-License-Identifier: Apache-2.0
 * One input as rights, networks, an Authorization header, a login, a credentials file, and a log entry to redact. */
#include <stdlib.h>

#include "base/check.h"
#include "cli/log/redact.h"
#include "cli/client/login_file.h"
#include "cli/access/user_import.h"
#include "consensus/log/entry.h"
#include "fuzz_text.h"
#include "net/credential.h"
#include "wire/networks.h"
#include "wire/rights.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);

static void rights_try(const char *text) {
    char rights[RIGHTS_BYTES] = "", left[RIGHTS_BYTES];
    struct caller caller;
    if (rights_grant(rights, text, NULL)) return;
    CHECK(rights_valid(rights));
    caller_init(&caller, "ada", rights);
    CHECK(!caller_may(&caller, RIGHT_ADMIN) || strstr(text, "admin"));
    memcpy(left, rights, sizeof left);
    CHECK(rights_revoke(left, rights, NULL) == 0 && !*left);
}

static void entry_try(const uint8_t *data, size_t len) {
    struct entry_iter it;
    struct buf out;
    buf_init(&out, ENTRY_COMMAND_MAX);
    if (log_redact_entry("salt", 1, data, len, &out, NULL) == 0) CHECK(entry_iter_init(&it, out.data, out.len) == 0);
    buf_done(&out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
    Mesos__V1__Credentials *all;
    struct login login;
    struct arena arena;
    char *text = fuzz_text((const char *)data, len);
    CHECK(text);
    rights_try(text);
    entry_try(data, len);
    if (networks_valid(text)) (void)networks_contain(text, "10.1.2.3");
    (void)networks_contain("10.0.0.0/8", text);
    const struct credential credential = credential_parse(text);
    CHECK((credential.scheme == CREDENTIAL_MALFORMED) == !*credential.name);
    (void)login_parse(text, &login);
    arena_init(&arena, 16u << 20);
    (void)credentials_file_parse(text, &arena, &all, NULL);
    arena_done(&arena);
    free(text);
    return 0;
}
