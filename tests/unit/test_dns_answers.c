/* SPDX-License-Identifier: Apache-2.0
 * DNS messages and the records of services. The C library's resolver makes the queries and reads the replies. */
#include "../lib/cmocka_all.h"

#include <resolv.h>

#include "agent/dns/domain.h"
#include "agent/dns/resolv_conf.h"

#define COPIES 100
#define BY_TCP 1 /* in place of an EDNS size */

static Conclave__Link__Endpoints web;
static struct dns_reply reply;
static ns_msg parsed;
static struct rng rng;

/* Copy i has the ports "dns" 1000+i (UDP), "http" 2000+i and "admin" 3000+i. */
static void service(unsigned count, unsigned machines, size_t address_len) {
    static const char *const names[] = {"dns", "http", "admin"};
    static Conclave__Link__Endpoint copies[COPIES], *list[COPIES];
    static Conclave__Link__Endpoint__Port ports[COPIES][3], *port_lists[COPIES][3];
    static uint8_t addresses[COPIES][16];
    for (unsigned i = 0; i < count; i++) {
        for (unsigned k = 0; k < 3; k++) {
            ports[i][k] =
                (Conclave__Link__Endpoint__Port){.name = (char *)names[k], .udp = k == 0, .number = 1000 * (k + 1) + i};
            port_lists[i][k] = &ports[i][k];
        }
        addresses[i][0] = 10;
        addresses[i][3] = (uint8_t)(1 + i % machines);
        copies[i] = (Conclave__Link__Endpoint){
            .address = {address_len, addresses[i]}, .n_named_ports = 3, .named_ports = port_lists[i]};
        list[i] = &copies[i];
    }
    web = (Conclave__Link__Endpoints){.exists = true, .n_copies = count, .copies = list};
    rng_seed(&rng, 1);
}

static size_t query_make(const char *name, int type, unsigned size, uint8_t ret[512]) {
    const uint8_t opt[11] = {0, 0, ns_t_opt, (uint8_t)(size >> 8), (uint8_t)size};
    int len = res_mkquery(ns_o_query, name, ns_c_in, type, NULL, 0, NULL, ret, 512);
    assert_true(len > 0);
    if (size <= BY_TCP) return (size_t)len;
    ret[11] = 1;
    memcpy(ret + len, opt, sizeof opt);
    return (size_t)len + sizeof opt;
}

static struct dns_query query_of(const char *name, int type, unsigned size) {
    uint8_t bytes[512];
    struct dns_query query;
    assert_true(dns_query_read(bytes, query_make(name, type, size, bytes), size == BY_TCP, &query));
    assert_int_equal(query.fault, 0);
    return query;
}

/* Returns the number of answers, or -1 for NXDOMAIN. */
static int ask(const char *text, int type, unsigned size) {
    static const Conclave__Link__Endpoints none;
    const struct dns_query query = query_of(text, type, size);
    struct domain_name name;
    domain_name_read(&query, &name);
    domain_reply(&query,
                 !*name.service                                                           ? NULL
                 : !strcmp(name.service, "web") || !strncmp(name.service, "web-shop.", 9) ? &web
                                                                                          : &none,
                 3, &rng, &reply);
    assert_int_equal(ns_initparse(reply.data, (int)reply.len, &parsed), 0);
    assert_int_equal(ns_msg_id(parsed), query.id);
    return ns_msg_getflag(parsed, ns_f_rcode) == ns_r_nxdomain ? -1 : ns_msg_count(parsed, ns_s_an);
}

static const ns_rr *first(ns_sect section) {
    static ns_rr record;
    assert_int_equal(ns_parserr(&parsed, section, 0, &record), 0);
    return &record;
}

static unsigned port(const char *name) {
    assert_int_equal(ask(name, ns_t_srv, 0), 1);
    return ns_get16(first(ns_s_an)->rdata + 4);
}

static void each_machine_is_named_once_in_random_order(void **state) {
    (void)state;
    unsigned firsts = 0;
    service(6, 3, 4);
    for (int i = 0; i < 30; i++) {
        assert_int_equal(ask("wEb.ConClave", ns_t_a, 0), 3);
        firsts |= 1u << first(ns_s_an)->rdata[3];
    }
    assert_int_equal(firsts, 2 | 4 | 8);
    assert_int_equal(first(ns_s_an)->ttl, 3);
    assert_string_equal(first(ns_s_an)->name, "wEb.ConClave");
    assert_int_equal(ask("_web._tcp.conclave", ns_t_srv, 0), 6);
    assert_int_equal(ns_msg_count(parsed, ns_s_ar), 3);
}

static void ports_lead_to_targets_that_resolve(void **state) {
    (void)state;
    for (size_t len = 4; len <= 16; len += 12) {
        const char *target = len == 4 ? "10-0-0-1.web.conclave" : "a00-1-0-0-0-0-0-0.web.conclave";
        service(1, 1, len);
        assert_int_equal(port("_web._udp.conclave"), 1000);
        assert_int_equal(port("_web._tcp.conclave"), 2000);
        assert_int_equal(port("_admin._tcp.web.conclave"), 3000);
        assert_string_equal(first(ns_s_ar)->name, target);
        assert_int_equal(ask("web.conclave", ns_t_aaaa, 0), len == 16);
        assert_int_equal(ask(target, len == 4 ? ns_t_a : ns_t_aaaa, 0), 1);
        assert_memory_equal(first(ns_s_an)->rdata, web.copies[0]->address.data, len);
    }
}

static void a_name_without_records_differs_from_no_name(void **state) {
    (void)state;
    static const char *const missing[] = {"db.conclave",       "_db._tcp.conclave",   "x.web.conclave",
                                          "_._tcp.conclave",   "web._tcp.conclave",   "x._web._tcp.conclave",
                                          "web\\000.conclave", "_web\\._tcp.conclave"};
    static const char *const empty[] = {"conclave", "_tcp.conclave", "_tcp.web.conclave", "_dns._tcp.web.conclave"};
    service(1, 1, 4);
    for (size_t i = 0; i < sizeof missing / sizeof *missing; i++)
        assert_int_equal(ask(missing[i], ns_t_any, 0), -1);
    for (size_t i = 0; i < sizeof empty / sizeof *empty; i++)
        assert_int_equal(ask(empty[i], ns_t_srv, 0), 0);
    assert_int_equal(ask("conclave", ns_t_soa, 0), 1);
    service(0, 1, 4);
    assert_int_equal(ask("web.conclave", ns_t_a, 0), 0);
    assert_int_equal(first(ns_s_ns)->type, ns_t_soa);
    assert_string_equal(first(ns_s_ns)->name, "conclave");
}

static void what_does_not_fit_is_truncated(void **state) {
    (void)state;
    service(COPIES, COPIES, 4);
    assert_int_equal(ask("web.conclave", ns_t_a, 0), (512 - 30) / 16);
    assert_true(ns_msg_getflag(parsed, ns_f_tc));
    assert_int_equal(ask("web.conclave", ns_t_a, 4096), (1232 - 30 - 11) / 16);
    assert_int_equal(first(ns_s_ar)->type, ns_t_opt);
    assert_int_equal(ask("_web._tcp.conclave", ns_t_srv, BY_TCP), COPIES);
    assert_int_equal(ns_msg_count(parsed, ns_s_ar), COPIES);
    service(10, 10, 4);
    assert_int_equal(ask("_web._tcp.conclave", ns_t_srv, 0), 10);
    assert_false(ns_msg_getflag(parsed, ns_f_tc)); /* only additional records are missing */
}

/* Returns the fault of a query of 41 bytes after one byte was changed, or -1 if it gets no reply. */
static int spoiled(size_t len, size_t at, uint8_t byte) {
    uint8_t bytes[512];
    struct dns_query query;
    assert_int_equal(query_make("web.conclave", ns_t_a, 1232, bytes), 41);
    bytes[at] = byte;
    return dns_query_read(bytes, len, false, &query) ? (int)query.fault : -1;
}

static void hostile_queries_get_an_error_or_nothing(void **state) {
    (void)state;
    uint8_t long_name[400] = {[5] = 1, [12] = 63, [76] = 63, [140] = 63, [204] = 61};
    struct dns_query query;
    for (size_t len = 0; len < 41; len++)
        assert_int_equal(spoiled(len, 0, 0), len < 12 ? -1 : DNS_FORMERR);
    assert_int_equal(spoiled(41, 2, 0x80), -1);         /* a response */
    assert_int_equal(spoiled(41, 2, 0x28), DNS_NOTIMP); /* an update */
    assert_int_equal(spoiled(41, 27, ns_t_axfr), DNS_NOTIMP);
    assert_int_equal(spoiled(41, 5, 2), DNS_FORMERR);     /* two questions */
    assert_int_equal(spoiled(41, 12, 0xc0), DNS_FORMERR); /* a pointer */
    assert_int_equal(spoiled(41, 40, 1), DNS_FORMERR);    /* options beyond the end */
    assert_int_equal(spoiled(41, 36, 1), DNS_BADVERS);
    assert_true(dns_query_read(long_name, sizeof long_name, false, &query) && query.name_len == 255);
    long_name[204]++;
    assert_true(dns_query_read(long_name, sizeof long_name, false, &query) && query.fault == DNS_FORMERR);
}

static void a_response_must_repeat_id_and_question(void **state) {
    (void)state;
    const struct dns_query query = query_of("Example.org", ns_t_a, 0);
    uint8_t bytes[DNS_QUERY_MAX];
    size_t len = dns_query_write(&query, bytes);
    assert_false(dns_response_matches(bytes, len, 0, &query));
    bytes[2] |= 0x80;
    assert_true(dns_response_matches(bytes, len, 0, &query));
    assert_false(dns_response_matches(bytes, len, 1, &query));
    for (size_t i = DNS_HEADER_BYTES; i < len; i++) {
        assert_false(dns_response_matches(bytes, i, 0, &query));
        bytes[i]++;
        assert_false(dns_response_matches(bytes, len, 0, &query));
        bytes[i]--;
    }
}

static void for_tasks(const char *host, const char *wanted) {
    struct buf text;
    buf_init(&text, 1000);
    resolv_conf_for_tasks(host, "::1", "::8", &text);
    assert_int_equal(buf_append_byte(&text, 0), 0);
    assert_string_equal((char *)text.data, wanted);
    buf_done(&text);
}

static void tasks_ask_only_the_agent_and_its_relay(void **state) {
    (void)state;
    for_tasks("", "nameserver ::1\nnameserver ::8\nsearch conclave\n");
    for_tasks("nameserver ::1", "nameserver ::1\nnameserver ::8\nsearch conclave\n");
    for_tasks("#nameserver ::9\n\nnameserver\t::2 # two\nnameserver\nnameserver ::3\r\nnameserver ::4\nnameserver ::5\n"
              "domain x\nsearch a conclave b\noptions rotate ndots:2",
              "nameserver ::1\nnameserver ::8\noptions ndots:2\nsearch a b conclave\n");
}

static void the_hosts_servers_are_the_first_three_but_our_own(void **state) {
    struct resolv_servers found;
    (void)state;
    resolv_conf_servers("#nameserver ::9\n\nnameserver\t::2 # two\nnameserver\nnameserver ::1\nnameserver ::3\r\n"
                        "nameserver ::4\nnameserver ::5\n",
                        "::1", &found);
    assert_int_equal(found.count, 3);
    assert_string_equal(found.hosts[0], "::2");
    assert_string_equal(found.hosts[1], "::3");
    assert_string_equal(found.hosts[2], "::4");
    resolv_conf_servers("", "::1", &found);
    assert_int_equal(found.count, 1);
    assert_string_equal(found.hosts[0], "127.0.0.1");
}

static void an_app_has_the_names_of_mesos_dns(void **state) {
    static const char *const outside[] = {"marathon.mesos",        "leader.mesos",
                                          "_tcp.marathon.mesos",   "web._tcp.marathon.mesos",
                                          "_._tcp.marathon.mesos", "x.marathon.l4lb.thisdcos.directory",
                                          "xmarathon.mesos"};
    char label[APP_LABEL_BYTES], id[80];
    (void)state;
    service(2, 2, 4);
    assert_int_equal(ask("web-shop.marathon.mesos", ns_t_a, 0), 2);
    assert_int_equal(ask("Web.Shop.marathon.autoip.dcos.thisdcos.directory", ns_t_a, 0), 2);
    assert_int_equal(ask("_web-shop._tcp.marathon.mesos", ns_t_srv, 0), 4);
    assert_int_equal(ns_msg_count(parsed, ns_s_ar), 2);
    assert_int_equal(ask("_http._web.shop._tcp.marathon.mesos", ns_t_srv, 0), 2);
    assert_int_equal(ask("web-shop.marathon.slave.mesos", ns_t_aaaa, 0), 0);
    assert_string_equal(first(ns_s_ns)->name, "marathon.slave.mesos");
    for (size_t i = 0; i < sizeof outside / sizeof *outside; i++)
        assert_false(app_name_read(outside[i], &(struct app_name){0}));
    assert_string_equal(app_label("/a/b.c/d-e", label), "d-e-b-c-a");
    (void)snprintf(id, sizeof id, "/xyz/%062d", 0); /* the cut would leave a dash at the end */
    assert_string_equal(app_label(id, label) + 60, "00x");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_machine_is_named_once_in_random_order),
        cmocka_unit_test(ports_lead_to_targets_that_resolve),
        cmocka_unit_test(a_name_without_records_differs_from_no_name),
        cmocka_unit_test(what_does_not_fit_is_truncated),
        cmocka_unit_test(an_app_has_the_names_of_mesos_dns),
        cmocka_unit_test(hostile_queries_get_an_error_or_nothing),
        cmocka_unit_test(a_response_must_repeat_id_and_question),
        cmocka_unit_test(tasks_ask_only_the_agent_and_its_relay),
        cmocka_unit_test(the_hosts_servers_are_the_first_three_but_our_own),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
