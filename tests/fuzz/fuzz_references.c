/* SPDX-License-Identifier: Apache-2.0
 * The input is a service's command, environment variable and link, and another service's alias. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "fuzz_text.h"
#include "services/spec/references.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
    Conclave__Services__Spec spec = CONCLAVE__SERVICES__SPEC__INIT, other = spec;
    Conclave__Services__Pair pair = CONCLAVE__SERVICES__PAIR__INIT, *pairs = &pair;
    char *text = fuzz_text((const char *)data, len);
    struct references references;
    pair.value = spec.command = text;
    spec.environment = &pairs;
    spec.links = &text;
    spec.n_environment = spec.n_links = 1;
    spec.stack = other.stack = (char *)"shop";
    other.stack_service = (char *)"db";
    references_find(&spec, &references);

    bool is_found = references_have(&references, "shop-db", &other);
    CHECK(!is_found || strstr(text, "db"));
    CHECK(is_found || strncmp(text, "postgres://db/", strlen("postgres://db/")) != 0);
    other.aliases = &text;
    other.n_aliases = 1;
    CHECK(references_have(&references, "shop-db", &other) || !is_found);

    references_done(&references);
    free(text);
    return 0;
}
