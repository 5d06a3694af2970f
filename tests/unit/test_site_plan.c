/* SPDX-License-Identifier: Apache-2.0
 * What the plan says about a service: the URLs of its labels, and whether an update takes it or its site down. */
#include "cli/service/notes/plan_notes.h" /* before cmocka, which defines a macro `fail` */

#include "../lib/cmocka_all.h"

#include <stdio.h>

#include "cli/service/downtime.h"
#include "services/compose/stack.h"
#include "services/proxy/route_loss.h"

#define ROUTER(name, setting) "  - 'traefik.http.routers." name "." setting "'\n"
#define RULE(rule)            ROUTER("a", "rule=" rule)

static struct stack stack;

static const char *variable(void *arg, const char *name) {
    (void)arg, (void)name;
    return NULL;
}

static int file(void *arg, const char *path, struct buf *ret, struct err *fault) {
    return strcmp(path, "/s/compose.yaml") ? err_set(fault, ERR_NOT_FOUND, "missing") : buf_append_str(ret, arg);
}

static const struct compose_service *service_with(const char *before, const char *keys) {
    const struct stack_request request = {STACK_MODE_STACK, .directory = "/s",
                                          .files = {(const char *[]){"/s/compose.yaml"}, 1}};
    static char yaml[4000];
    (void)snprintf(yaml, sizeof yaml,
                   "volumes: {v: , r: {x-replicated: true, x-size: 1G}}\nservices:\n web:\n  image: i\n%s%s\n", before,
                   keys);
    stack_done(&stack);
    if (stack_read(&request, &(struct stack_host){yaml, variable, file, NULL, NULL}, &stack))
        fail_msg("%s", stack.mistakes.first ? stack.mistakes.first->text : stack.err.text);
    return &stack.file.services[0];
}

static const char *urls_of(const char *labels) {
    static char text[PROXY_URLS_MAX * PROXY_URL_BYTES];
    struct proxy_urls urls;
    char *end = text;
    *end = '\0';
    plan_urls_find(service_with("  labels:\n", labels), &urls);
    for (size_t i = 0; i < urls.count; i++)
        end = stpcpy(stpcpy(end, i ? " " : ""), urls.items[i]);
    return text;
}

static void each_alternative_of_a_rule_is_a_url(void **state) {
    (void)state;
    assert_string_equal(urls_of(RULE("Host(`a.b`)")), "http://a.b/");
    assert_string_equal(urls_of(RULE("(Host(`a`) || Host(\"b\")) && PathPrefix(`/x`)")), "http://a/x http://b/x");
    assert_string_equal(urls_of(RULE("Host(`a`) || Host(`b`) && Path(`/x`) && Method(`GET`)")), "http://a/ http://b/x");
    assert_string_equal(urls_of(RULE("Host(`a`) && !PathPrefix(`/admin`) && !(Host(`b`))")), "http://a/");
    assert_string_equal(urls_of(RULE("Host(`a`,`b`)") ROUTER("a", "ruleSyntax=v2")), "http://a/ http://b/");
}

static void what_no_url_can_show_is_left_out(void **state) {
    (void)state;
    assert_string_equal(urls_of(RULE("PathPrefix(`/x`)")), "");
    assert_string_equal(urls_of(RULE("Host(`*.a`) || Host(`b`) && Path(`/<i>`)")), "");
    assert_string_equal(urls_of(RULE("Host(`a`")), "");
    assert_string_equal(urls_of(RULE("Host(`a`)") ROUTER("a", "middleware=m")), "");
    assert_string_equal(urls_of(RULE("Host(`a`)") "  - traefik.enable=false\n"), "");
    assert_string_equal(urls_of("  - traefik.tcp.routers.a.rule=HostSNI(`a`)\n  - traefik.tcp.routers.a.tls=true\n"),
                        "");
}

static void a_site_with_tls_is_named_once_with_https(void **state) {
    (void)state;
    assert_string_equal(urls_of(RULE("Host(`a`)") ROUTER("a", "tls.certresolver=le")), "https://a/");
    assert_string_equal(urls_of(RULE("Host(`a`)") ROUTER("a", "entryPoints=web, websecure")), "https://a/");
    assert_string_equal(urls_of(RULE("Host(`a`)") ROUTER("a", "entrypoints=web")), "http://a/");
    assert_string_equal(urls_of(RULE("Host(`a`)") ROUTER("b", "rule=Host(`a`)") ROUTER("b", "tls=true")), "https://a/");
    assert_string_equal(urls_of(RULE("Host(`a`)") ROUTER("a", "tls=true") ROUTER("b", "rule=Host(`a`)")), "https://a/");
}

static void assert_downtime(const char *keys, uint32_t count, const char *part) {
    struct policy policy;
    struct err err;
    assert_int_equal(spec_read(service_with("  ", keys)->spec, &policy, &err), 0);
    const char *cause = downtime_cause(&policy, count);
    policy_done(&policy);
    if (part ? !cause || !strstr(cause, part) : cause != NULL) fail_msg("%s: %s", keys, cause ? cause : "no downtime");
}

static void an_update_that_leaves_no_copy_names_its_key(void **state) {
    (void)state;
    assert_downtime("volumes: [v:/v]", 1, "order: start-first only if");
    assert_downtime("volumes: [r:/r]", 1, "replicated");
    assert_downtime("x-exclusive: true", 1, "x-exclusive");
    assert_downtime("deploy: {update_config: {order: stop-first}}", 1, "order: start-first");
    assert_downtime("deploy: {update_config: {order: stop-first, parallelism: 0}}", 3, "parallelism: 1");
    assert_downtime("deploy: {update_config: {x-min-healthy-percent: 0}}", 3, "x-min-healthy-percent");
}

static void an_update_that_leaves_a_copy_gets_no_note(void **state) {
    (void)state;
    assert_downtime("volumes: [v:/v:ro]", 1, NULL);
    assert_downtime("volumes: [v:/v]", 2, NULL);
    assert_downtime("volumes: [v:/v]\n  deploy: {update_config: {order: start-first}}", 1, NULL);
    assert_downtime("deploy: {update_config: {parallelism: 0}}", 3, NULL);
    assert_downtime("deploy: {update_config: {order: stop-first, parallelism: 2}}", 3, NULL);
    assert_downtime("deploy: {update_config: {x-min-healthy-percent: 50}}", 1, NULL);
}

/* Returns the mistake that an update from one set of labels to the other would be rejected for, or "". */
static const char *loss_of(const char *before, const char *after) {
    static char text[PROXY_NOTE_BYTES];
    static uint8_t packed[4000];
    const struct proxy_traits proxy = {true, "web websecure websecure2"};
    const size_t len = conclave__services__spec__pack(service_with("  labels:\n", before)->spec, packed);
    Conclave__Services__Spec *current = conclave__services__spec__unpack(NULL, len, packed);
    const bool found = proxy_route_loss_find(current, service_with("  labels:\n", after)->spec, &proxy, text);
    conclave__services__spec__free_unpacked(current, NULL);
    return found ? text : "";
}

#define LIVE  RULE("Host(`a.b`)")
#define LOGIN "  - 'traefik.http.middlewares.login.basicAuth.users=ann:x'\n"

static void a_mistake_that_takes_a_router_out_of_service_is_found(void **state) {
    (void)state;
    assert_non_null(strstr(loss_of(LIVE, LIVE ROUTER("a", "middleware=x")), "did you mean middlewares?"));
    assert_non_null(strstr(loss_of(LIVE, "  - 'traefik.http.router.a.rule=Host(`a.b`)'\n"), "did you mean routers?"));
    assert_non_null(strstr(loss_of(LIVE, RULE("Hots(`a.b`)")), "routers.a.rule"));
    assert_non_null(strstr(loss_of(LIVE, RULE("Host(`a.b`,`c.d`)")), "needs ruleSyntax=v2"));
    assert_non_null(strstr(loss_of(LIVE, LIVE ROUTER("a", "entrypoints=websecur")), "did you mean websecure?"));
    assert_non_null(strstr(loss_of(LIVE, LIVE LOGIN ROUTER("a", "middlewares=logn")), "did you mean login?"));
    assert_non_null(
        strstr(loss_of(LIVE, LIVE LOGIN ROUTER("b", "rule=Path(") ROUTER("b", "middlewares=login")), "b.rule"));
}

static void changes_that_resemble_such_a_mistake_pass(void **state) {
    (void)state;
    assert_string_equal(loss_of(LIVE, ROUTER("b", "rule=Host(`c.d`)")), "");
    assert_string_equal(loss_of(LIVE, RULE("Host(`a.b`,`c.d`)") ROUTER("a", "ruleSyntax=v2")), "");
    assert_string_equal(loss_of(LIVE, LIVE ROUTER("a", "entrypoints=internal")), "");
    assert_string_equal(loss_of(LIVE, LIVE ROUTER("a", "entrypoints=websecure2")), "");
    assert_string_equal(loss_of(LIVE, "  - 'other=1'\n"), "");
    assert_string_equal(loss_of(LIVE, LIVE "  - 'traefik.enabled=false'\n"), "");
    assert_string_equal(loss_of(LIVE, LIVE "  - 'traefik.port=80'\n"), "");
    assert_string_equal(loss_of(LIVE, LIVE ROUTER("b", "rule=Path(")), "");
    assert_string_equal(loss_of(LIVE, LIVE ROUTER("a", "middlewares=of-a-later-stack")), "");
    assert_string_equal(loss_of(LIVE, LIVE LOGIN ROUTER("a", "middlewares=login,login2")), "");
    assert_string_equal(loss_of(LIVE ROUTER("a", "middleware=x"), LIVE ROUTER("a", "middleware=y")), "");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_alternative_of_a_rule_is_a_url),
        cmocka_unit_test(what_no_url_can_show_is_left_out),
        cmocka_unit_test(a_mistake_that_takes_a_router_out_of_service_is_found),
        cmocka_unit_test(changes_that_resemble_such_a_mistake_pass),
        cmocka_unit_test(a_site_with_tls_is_named_once_with_https),
        cmocka_unit_test(an_update_that_leaves_no_copy_names_its_key),
        cmocka_unit_test(an_update_that_leaves_a_copy_gets_no_note),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    stack_done(&stack);
    return failed;
}
