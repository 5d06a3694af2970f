/* SPDX-License-Identifier: Apache-2.0
 * What an agent reads of networks: frames of the leader, its own file, and a copy's /etc/hosts. And the texts of a
 * cluster's configuration and of a service. fuzz_kernel_answers.c has what the kernel says. */
#include <stdlib.h>
#include <string.h>

#include "agent/network/hosts_file.h"
#include "agent/network/names.h"
#include "agent/network/rules.h"
#include "base/check.h"
#include "fuzz_text.h"
#include "scheduler/state/networks.h"
#include "services/spec/proxy_labels.h"

#define HOST 0x0a000001

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);

/* Nothing but addresses and names may reach /etc/hosts. */
static void topology_use(struct topology *p, struct rules *rules, char *link) {
    char *network = p->network_count ? p->networks[0]->name : (char *)"n";
    Conclave__Networks__Attachment attachment = CONCLAVE__NETWORKS__ATTACHMENT__INIT;
    struct local_copy copy = {.attachment = &attachment};
    struct rules_change change;
    struct buf names;
    uint32_t addresses[NETVIEW_COPIES_MAX];
    size_t count;
    attachment.address = 0x0ac00002, attachment.service = 0x0ad00001;
    attachment.networks = &network, attachment.links = &link;
    attachment.n_networks = attachment.n_links = 1;
    topology_copy_add(p, &copy, false);
    topology_settle(p);
    topology_needs(p);
    rules_derive(rules, p, &change);
    rules_change_done(&change);
    buf_init(&names, HOSTS_BYTES_MAX);
    names_print(p, &attachment, &names);
    for (size_t i = 0; i < names.len; i++)
        CHECK(names.data[i] == '\n' || (names.data[i] >= ' ' && names.data[i] < 127 && names.data[i] != '#'));
    buf_done(&names);
    CHECK(!names_resolve(p, &attachment, link, addresses, &count) || count <= NETVIEW_COPIES_MAX);
    (void)names_reverse(p, &attachment, attachment.address + 1, (char[NAMES_BYTES]){0});
    topology_copy_remove(p, &copy);
}

/* A fuzzer cannot guess a digest, so the input becomes one service of a view that has the right one. */
static void service_take(struct topology *p, const char *network, const uint8_t *data, size_t len) {
    struct netview view = {.settings = network_settings_of(&(struct config_record){0})};
    Conclave__Networks__Service *service = conclave__networks__service__unpack(NULL, len, data);
    struct buf frame;
    if (!service) return;
    netview_service_add(&view, service);
    netview_peer_add(&view, (struct netview_peer){.block = view.settings.pool.base, .host = HOST, .publishes = true});
    netview_peer_add(&view, (struct netview_peer){
                                .block = view.settings.pool.base + BLOCK_SPAN, .host = HOST + 1, .publishes = true});
    buf_init(&frame, NETVIEW_FRAME_MAX);
    if (netview_print(network, NULL, &view, &frame) == 0) (void)topology_take(p, frame.data, frame.len, NULL);
    buf_done(&frame);
    netview_done(&view);
    conclave__networks__service__free_unpacked(service, NULL);
}

static void as_views(const uint8_t *data, size_t len, char *text) {
    struct topology p, again;
    struct rules rules;
    struct buf kept;
    topology_init(&p, HOST), topology_init(&again, HOST);
    rules_init(&rules);
    service_take(&p, "n", data, len);
    service_take(&p, NETWORK_PUBLIC, data, len);
    topology_use(&p, &rules, text);
    (void)topology_take(&p, data, len, NULL);
    (void)topology_load(&p, data, len, NULL);
    topology_use(&p, &rules, text);
    buf_init(&kept, 64u << 20);
    CHECK(topology_save(&p, &kept) == 0 && topology_load(&again, kept.data, kept.len, NULL) == 0);
    CHECK(again.network_count == p.network_count);
    buf_done(&kept);
    rules_forget(&rules);
    topology_done(&p), topology_done(&again);
}

static void as_texts(char *text) {
    Conclave__Services__Spec spec = CONCLAVE__SERVICES__SPEC__INIT;
    Conclave__Services__Pair label = CONCLAVE__SERVICES__PAIR__INIT, *labels = &label;
    struct public_port port;
    const char *host;
    (void)config_pool_valid(text), (void)config_port_valid(text), (void)config_ports_valid(text);
    CHECK(!public_port_parse(text, &port) || (port.port && port.inside));
    label.value = text;
    label.key = strsep(&label.value, "=");
    spec.labels = &labels;
    spec.networks = &text;
    spec.n_labels = spec.n_networks = label.value != NULL;
    CHECK(proxy_host_shared(&spec, &spec, &host) == 0 || spec_is_proxied(&spec));
}

static void as_hosts(const uint8_t *data, size_t len) {
    const struct buf file = {.data = (uint8_t *)(uintptr_t)data, .len = len}, none = {0};
    struct buf spliced;
    buf_init(&spliced, HOSTS_BYTES_MAX);
    CHECK(!hosts_splice(&file, &none, &spliced) || spliced.len <= len);
    buf_done(&spliced);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
    char *text = fuzz_text((const char *)data, len);
    as_views(data, len, text);
    as_texts(text);
    as_hosts(data, len);
    free(text);
    return 0;
}
