/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/constraints.h"

#include <string.h>

#include "base/check.h"
#include "mesos/v1/mesos.pb-c.h"
#include "services/spec/authority.h"
#include "services/spec/spec.h"
#include "wire/protobuf.h"

#define INFO_ARENA_BYTES (4u << 20)
#define DIGITS           "0123456789"
#define WHOLE_DIGITS_MAX 15
#define FRACTION_BITS    52   /* of a double */
#define WHOLE_EXPONENT   1075 /* the biased exponent at which its last bit is worth 1 */

/* Returns the magnitude of a double in thousandths, rounded; or UINT64_MAX if that is too large. */
static uint64_t milli_of_bits(uint64_t bits) {
    uint64_t one = 1ull << FRACTION_BITS, significand = one | (bits & (one - 1));
    int shift = WHOLE_EXPONENT - (int)(bits >> FRACTION_BITS & 0x7ff);
    return shift <= 0 ? UINT64_MAX : shift > 63 ? 0 : (significand * 1000 + (1ull << (shift - 1))) >> shift;
}

bool scalar_is_decimal(const double *scalar, const char *text) {
    uint64_t bits, milli = 0;
    bool negative = *text == '-';
    text += negative || *text == '+';
    size_t whole = strspn(text, DIGITS);
    const char *fraction = text + whole + (text[whole] == '.');
    size_t places = strspn(fraction, DIGITS);
    if (fraction[places] || whole + places == 0 || whole > WHOLE_DIGITS_MAX) return false;
    for (size_t i = 0; i < whole + 3; i++)
        milli = milli * 10 + (uint64_t)(i < whole ? text[i] - '0' : i - whole < places ? fraction[i - whole] - '0' : 0);
    memcpy(&bits, scalar, sizeof bits);
    uint64_t theirs = milli_of_bits(bits);
    return (theirs == milli || (places > 3 && theirs == milli + 1)) && (!theirs || negative == bits >> 63);
}

static bool attribute_is(const Mesos__V1__AgentInfo *info, const char *key, const char *value, scalar_compare *equals) {
    for (size_t i = 0; info && i < info->n_attributes; i++) {
        const Mesos__V1__Attribute *attribute = info->attributes[i];
        if (strcmp(attribute->name, key) != 0) continue;
        if (attribute->text && strcmp(attribute->text->value, value) == 0) return true;
        if (attribute->scalar && equals(&attribute->scalar->value, value)) return true;
    }
    return false;
}

/* An agent has no capabilities between its registration and its first report. No copy of the proxy starts there in that
 * time, and one that runs there must not be removed. */
static bool may_run_proxy(const char *hosts, const struct agent *agent) {
    bool may_be_master_host = !agent->capabilities || (agent->capabilities & CAPABILITY_ON_MASTER_HOST);
    return proxy_hosts_include(hosts, agent->id, may_be_master_host);
}

const char *constraints_unmet(const Conclave__Services__Spec *spec, const struct agent *agent, scalar_compare *equals) {
    struct arena arena;
    ProtobufCMessage *info = NULL;
    const char *broken = NULL, *proxy_hosts = spec_proxy_hosts(spec);
    if (proxy_hosts && !may_run_proxy(proxy_hosts, agent)) return PROXY_HOSTS_LABEL;
    arena_init(&arena, INFO_ARENA_BYTES);
    for (size_t i = 0; i < spec->n_constraints && !broken; i++) {
        struct constraint c;
        CHECK(constraint_read(spec->constraints[i], &c, NULL) == 0); /* spec_read has seen it */
        if (c.subject == CONSTRAINT_ATTRIBUTE && !info && agent->info.len > 0)
            (void)protobuf_parse(&mesos__v1__agent_info__descriptor, agent->info.data, agent->info.len, 0, &arena,
                                 &info, NULL);
        bool equal = c.subject == CONSTRAINT_ATTRIBUTE
                         ? attribute_is((const Mesos__V1__AgentInfo *)info, c.key, c.value, equals)
                         : strcmp(c.subject == CONSTRAINT_ID ? agent->id : agent->hostname, c.value) == 0;
        if (equal != c.equal) broken = spec->constraints[i];
    }
    arena_done(&arena);
    return broken;
}
