/* SPDX-License-Identifier: Apache-2.0
 * The input is a variable, a label and the host name of a stack's service, with Swarm's templates. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "fuzz_text.h"
#include "services/spec/templates.h"
#include "wire/container_values.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
    Conclave__Services__Spec spec = CONCLAVE__SERVICES__SPEC__INIT;
    Conclave__Services__Pair pair = CONCLAVE__SERVICES__PAIR__INIT, *pairs = &pair;
    char *text = fuzz_text((const char *)data, len), host[HOST_NAME_BYTES];
    const struct template_values values = {&spec, "s-a", "s-a.1.1", "id", text, 1};
    struct buf filled;
    pair.key = (char *)"hostname";
    pair.value = text;
    spec.stack = (char *)"s";
    spec.environment = spec.options = spec.deploy_labels = &pairs;
    spec.n_environment = spec.n_options = spec.n_deploy_labels = 1;
    buf_init(&filled, len + TEMPLATES_GROWTH_MAX);
    template_fill(text, &values, &filled);
    CHECK(template_found(text) || (filled.len == strlen(text) && (!*text || !memcmp(filled.data, text, filled.len))));
    template_host_name(&values, host);
    CHECK(!*host || container_name_valid(host, "._-", HOST_NAME_BYTES - 1));
    CHECK(spec_needs_docker_names(&spec) == template_found(text));
    (void)spec_templates_check(&spec, NULL);
    buf_done(&filled);
    free(text);
    return 0;
}
