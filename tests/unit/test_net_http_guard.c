/* SPDX-License-Identifier: Apache-2.0
 * Whom an HTTP server of the cluster answers: requests of programs, of its own pages, and of everybody else's. */
#include "../lib/cmocka_all.h"

#include <stdio.h>
#include <string.h>

#include "net/http_guard.h"

static unsigned fills;

/* m1 is this machine, conclave.example a name of http_names, and the masters are m1 and 10.0.0.2. */
static void fill(void *ctx, struct http_guard_ours *ret) {
    (void)ctx;
    fills++;
    http_guard_add(&ret->machine, "m1");
    http_guard_add(&ret->named, "conclave.example,other.example");
    http_guard_add(&ret->servers, "m1.lan:5050");
    http_guard_add(&ret->servers, "10.0.0.2:5050");
    http_guard_add(&ret->servers, "[fd00::2]:5050");
    ret->port = 5050;
}

struct asked {
    const char *method, *host, *origin, *type, *body;
};

static int judged(const struct asked *a) {
    struct http_field fields[3];
    size_t n = 0;
    char why[HTTP_GUARD_WHY_BYTES] = "";
    if (a->host) fields[n++] = (struct http_field){"Host", a->host};
    if (a->origin) fields[n++] = (struct http_field){"origin", a->origin};
    if (a->type) fields[n++] = (struct http_field){"content-type", a->type};
    const char *body = a->body ? a->body : "";
    const struct http_request r = {.query = "",
                                   .method = a->method ? a->method : "GET",
                                   .path = "/conclave/v1/members",
                                   .fields = fields,
                                   .field_n = n,
                                   .body = (const uint8_t *)body,
                                   .body_len = strlen(body)};
    int status = http_guard_judge(&r, fill, NULL, why);
    assert_true((status == 0) == (why[0] == '\0'));
    if (status == 421 || status == 403) assert_non_null(strstr(why, "http_names"));
    return status;
}

#define assert_judged(wanted, ...) assert_int_equal(judged(&(struct asked){__VA_ARGS__}), wanted)

static void hosts_are_addresses_and_names_of_ours(void **state) {
    (void)state;
    static const char *const good[] = {"10.0.0.1:5050",
                                       "10.0.0.1",
                                       "255.255.255.255:1",
                                       "[::1]:5050",
                                       "[fd00::9]",
                                       "localhost",
                                       "LocalHost:5050",
                                       "localhost.",
                                       "m1",
                                       "M1:5050",
                                       "m1.lan",
                                       "m1.lan.:1",
                                       "other.example",
                                       "conclave.example:443",
                                       "CONCLAVE.example."};
    static const char *const bad[] = {"evil.example",
                                      "evil.example:5050",
                                      "conclave.example.evil.example",
                                      "evil.conclave.example",
                                      "conclave.exampl",
                                      "conclave.example,other.example",
                                      "m1.lan,10.0.0.2",
                                      "localhost.evil.example",
                                      "x.localhost",
                                      "10.0.0.1.evil.example",
                                      "127.1",
                                      "0x7f.1",
                                      "2130706433",
                                      "010.0.0.1x",
                                      "::1",
                                      "[::1",
                                      "[evil.example]",
                                      "evil.example@m1",
                                      "m1@evil.example",
                                      "m1/..",
                                      "m1:",
                                      "m1:0",
                                      "m1:99999",
                                      " m1",
                                      ",",
                                      ".",
                                      "..",
                                      ""};
    for (size_t i = 0; i < sizeof good / sizeof good[0]; i++)
        if (judged(&(struct asked){.host = good[i]})) fail_msg("Host '%s' is refused", good[i]);
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++)
        if (judged(&(struct asked){.host = bad[i]}) != 421) fail_msg("Host '%s' is answered", bad[i]);
    assert_judged(0, .host = NULL); /* HTTP/1.0; every browser sends one */
    fills = 0;
    assert_judged(0, .host = "10.0.0.1:5050", .method = "POST", .type = "application/json", .body = "{}");
    assert_int_equal(fills, 0); /* what programs send costs nothing */
}

static void origins_are_servers_of_the_cluster_and_named_hosts(void **state) {
    (void)state;
    static const struct {
        const char *host, *origin;
    } good[] = {{"10.0.0.1:5050", "http://10.0.0.1:5050"},
                {"10.0.0.1:5050", "HTTP://10.0.0.1:5050"},
                {"10.0.0.1:5050", "http://10.0.0.2:5050"},
                {"10.0.0.1:5050", "http://[fd00::2]:5050"},
                {"10.0.0.1:5050", "http://M1.lan:5050"},
                {"10.0.0.1:5050", "https://conclave.example"},
                {"10.0.0.1:5050", "http://conclave.example:5050"},
                {"localhost:8080", "http://localhost:8080"}, /* a tunnel */
                {"conclave.example", "https://conclave.example"},
                {"conclave.example", "http://conclave.example"},
                {"conclave.example:8443", "https://conclave.example:8443"}};
    static const struct {
        const char *host, *origin;
    } bad[] = {{"10.0.0.1:5050", "http://evil.example"},
               {"10.0.0.1:5050", "http://evil.example:5050"},
               {"10.0.0.1:5050", "null"},
               {"10.0.0.1:5050", ""},
               {"10.0.0.1:5050", "10.0.0.1:5050"},
               {"10.0.0.1:5050", "file://10.0.0.1:5050"},
               {"10.0.0.1:5050", "chrome-extension://10.0.0.1:5050"},
               {"10.0.0.1:5050", "http://10.0.0.1"},       /* another server of this machine, */
               {"10.0.0.1:5050", "http://10.0.0.1:31000"}, /* such as a task */
               {"10.0.0.1:5050", "http://10.0.0.2:31000"},
               {"10.0.0.1:5050", "http://m1:31000"},
               {"10.0.0.1:5050", "http://m1"},
               {"10.0.0.1:5050", "http://conclave.example:31000"},
               {"10.0.0.1:5050", "http://localhost:5050"},
               {"10.0.0.1:5050", "http://10.0.0.1:5050/"},
               {"10.0.0.1:5050", "http://10.0.0.1:5050@evil.example"},
               {"10.0.0.1:5050", "http://10.0.0.1:5050, http://evil.example"},
               {"10.0.0.1:5050", "http://10.0.0.1:5050.evil.example"},
               {"10.0.0.1", "https://10.0.0.1:80"},
               {NULL, "http://10.0.0.1:5050"}};
    static const char *const methods[] = {"GET", "POST", "OPTIONS", "DELETE"};
    for (size_t i = 0; i < sizeof good / sizeof good[0]; i++)
        if (judged(&(struct asked){.host = good[i].host, .origin = good[i].origin}))
            fail_msg("%s is refused at %s", good[i].origin, good[i].host);
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++)
        for (size_t k = 0; k < 4; k++)
            if (judged(&(struct asked){
                    .method = methods[k], .host = bad[i].host, .origin = bad[i].origin, .type = "application/json"}) !=
                403)
                fail_msg("%s of '%s' is served at %s", methods[k], bad[i].origin, bad[i].host);
    /* a page whose name came to mean our address is of the same origin as its request: the name gives it away */
    assert_judged(421, .host = "evil.example:5050", .origin = "http://evil.example:5050");
    const struct http_field twice[] = {{"Host", "m1"}, {"Origin", "http://m1"}, {"Origin", "http://evil.example"}};
    char why[HTTP_GUARD_WHY_BYTES];
    const struct http_request r = {.query = "", .method = "GET", .fields = twice, .field_n = 3};
    assert_int_equal(http_guard_judge(&r, fill, NULL, why), 403);
}

static void writes_say_json_or_protobuf(void **state) {
    (void)state;
    static const char *const good[] = {"application/json", "application/x-protobuf", "application/json; charset=utf-8",
                                       "Application/JSON;charset=UTF-8", "application/json ;x"};
    static const char *const bad[] = {"text/plain",
                                      "text/plain;application/json",
                                      "text/plain; charset=application/json",
                                      "application/x-www-form-urlencoded",
                                      "multipart/form-data; boundary=x",
                                      "application/jsonx",
                                      "application/json, text/plain",
                                      "application/octet-stream",
                                      ";application/json",
                                      ""};
    static const char *const writes[] = {"POST", "PUT", "DELETE", "PATCH", "post", "get"};
    for (size_t k = 0; k < sizeof writes / sizeof writes[0]; k++) {
        for (size_t i = 0; i < sizeof good / sizeof good[0]; i++)
            assert_judged(0, .method = writes[k], .host = "m1", .type = good[i], .body = "{}");
        for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++)
            if (judged(&(struct asked){.method = writes[k], .host = "m1", .type = bad[i], .body = "{}"}) != 415)
                fail_msg("%s of '%s' is served", writes[k], bad[i]);
    }
    assert_judged(400, .method = "POST", .host = "m1", .body = "{}"); /* a Blob without a type */
    assert_judged(0, .method = "POST", .host = "m1");                 /* POST /slaves, as some clients read */
    assert_judged(0, .method = "GET", .host = "m1", .type = "text/plain");
    assert_judged(0, .method = "HEAD", .host = "m1");
    const struct http_field twice[] = {{"Content-Type", "application/json"}, {"Content-Type", "text/plain"}};
    char why[HTTP_GUARD_WHY_BYTES];
    const struct http_request r = {.query = "", .method = "POST", .fields = twice, .field_n = 2};
    assert_int_equal(http_guard_judge(&r, fill, NULL, why), 415);
}

static void options_permits_nothing(void **state) {
    (void)state;
    assert_judged(405, .method = "OPTIONS", .host = "m1");
    assert_judged(0, .method = "OPTIONS", .host = "m1:5050", .origin = "http://10.0.0.2:5050");
    assert_judged(403, .method = "OPTIONS", .host = "m1:5050", .origin = "http://10.0.0.2:31000");
}

static void a_list_that_is_full_takes_no_more(void **state) {
    (void)state;
    struct http_guard_list list = {.text = ""};
    char name[200];
    memset(name, 'x', sizeof name - 1);
    name[sizeof name - 1] = '\0';
    for (unsigned i = 0; i < 100; i++)
        http_guard_add(&list, name);
    http_guard_add(&list, "");
    assert_int_equal(strlen(list.text), list.len);
    assert_in_range(list.len, sizeof list.text - 201, sizeof list.text - 1);
    assert_int_equal((list.len + 1) % 200, 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(hosts_are_addresses_and_names_of_ours),
        cmocka_unit_test(origins_are_servers_of_the_cluster_and_named_hosts),
        cmocka_unit_test(writes_say_json_or_protobuf),
        cmocka_unit_test(options_permits_nothing),
        cmocka_unit_test(a_list_that_is_full_takes_no_more),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
