/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/agents/hello.h"

#include <string.h>

#include "base/domain_name.h"
#include "base/hex.h"
#include "wire/replica.h"
#include "wire/resources_reserved.h"

#define HOST_BYTES_MAX 300 /* of a host's name with a port, a version, a boot id */

int validate_hello(const Conclave__Link__Hello *hello, struct err *err) {
#define HELLO_TEXT(name) hello->name,
    const char *const texts[] = {AGENT_TOLD(HELLO_TEXT) hello->region, hello->zone};
#undef HELLO_TEXT
    if (hello->uuid.len != 16) return err_set(err, ERR_INVALID, "the agent UUID must be 16 bytes long");
    if (!uuid_is_set(hello->uuid.data)) /* The state uses that value for "no agent". */
        return err_set(err, ERR_INVALID, "the agent UUID is all zeros: start the agent with a new work directory");
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
        if (texts[i] && strlen(texts[i]) > HOST_BYTES_MAX)
            return err_set(err, ERR_INVALID, "'%.40s...' is too long: shorten the agent's hostname or address",
                           texts[i]);
    if (hello->info.len > LEADER_INFO_BYTES_MAX)
        return err_set(err, ERR_INVALID, "AgentInfo is %zu bytes, which exceeds the limit of %d: shorten --attributes",
                       hello->info.len, LEADER_INFO_BYTES_MAX);
    if (protobuf_c_message_get_packed_size(&hello->resources->base) > LEADER_INFO_BYTES_MAX)
        return err_set(err, ERR_INVALID, "the agent's resource list exceeds %d bytes: specify fewer ranges and items",
                       LEADER_INFO_BYTES_MAX);
    return 0;
}

static bool same_resources(const Conclave__Log__Resources *reported, const struct resources *known) {
    struct resources now;
    if (resources_from_log_reserved(reported, &now, NULL)) return false;
    bool same = resources_equal(&now, known);
    resources_done(&now);
    return same;
}

bool hello_is_known(const struct agent *agent, const Conclave__Link__Hello *h, const char *certificate) {
    bool same = !strcmp(agent->certificate, certificate) && !h->n_volumes;
#define TEXT_COMPARE(name) same = same && !strcmp(agent->name, h->name ? h->name : "");
    AGENT_TOLD(TEXT_COMPARE)
#undef TEXT_COMPARE
    return same && agent->info.len == h->info.len &&
           (h->info.len == 0 || !memcmp(agent->info.data, h->info.data, h->info.len)) &&
           same_resources(h->resources, &agent->total);
}

int hello_domain_check(const struct config_record *config, const Conclave__Link__Hello *h, struct err *err) {
    if (config->require_agent_domain && !h->zone)
        return err_set(err, ERR_FORBIDDEN,
                       "require_agent_domain is enabled for this cluster: start the agent with --zone");
    if (*config->region || !h->region || !strcmp(h->region, DOMAIN_UNNAMED)) return 0;
    return err_set(err, ERR_FORBIDDEN,
                   "the agent is in region %.63s, but no cluster region is configured: run conclave config set region "
                   "NAME, or start the agent without --region",
                   h->region);
}

static int cluster_check(const uint8_t ours[16], const ProtobufCBinaryData *theirs, struct err *err) {
    char here[33], there[33];
    if (theirs->len != 16) return err_set(err, ERR_INVALID, "the cluster ID must be 16 bytes long");
    if (memcmp(theirs->data, ours, 16) == 0) return 0;
    hex16_text(ours, here);
    hex16_text(theirs->data, there);
    return err_set(err, ERR_FORBIDDEN,
                   "this master belongs to cluster %s, but the agent belongs to %s: correct the agent's --masters, or "
                   "its --cluster-id and --work-dir",
                   here, there);
}

int hello_protocol_check(const Conclave__Link__Hello *h, struct err *err) {
    uint32_t theirs = h->has_protocol ? h->protocol : 1;
    if (theirs == CONCLAVE__LINK__PROTOCOL__CURRENT) return 0;
    return err_set(err, ERR_INCOMPATIBLE,
                   "the agent uses protocol %u, but this master (" CONCLAVE_VERSION
                   ") uses protocol %d: run the same version on both",
                   theirs, CONCLAVE__LINK__PROTOCOL__CURRENT);
}

int hello_cluster_check(const struct leader *lead, const Conclave__Link__Hello *h, struct err *err) {
    int rc = h->has_cluster_id ? cluster_check(lead->config->replica.cluster_id, &h->cluster_id, err) : 0;
    if (rc == 0 && h->fence) rc = cluster_check(lead->config->replica.cluster_id, &h->fence->cluster_id, err);
    return rc;
}
