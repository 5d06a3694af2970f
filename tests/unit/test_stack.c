/* SPDX-License-Identifier: Apache-2.0
 * The files of a stack: what they mean, which notes they get, and that one run names all mistakes. A service is
 * compared as the lines of its plan. tests/compose/agree.py compares the same readers with Docker Compose itself. */
#include "../lib/cmocka_all.h"

#include <stdio.h>

#include "base/saved_text.h"
#include "services/compose/keys.h"

#define WEB "services:\n web:\n  image: i\n" /* the next line is the fourth */

static struct stack stack;
static struct stack_request request;
static const char *const *files; /* a name, a content, a name... */
static struct buf text;

static const char *variable(void *arg, const char *name) {
    (void)arg;
    return !strcmp(name, "N") ? "7" : !strcmp(name, "EMPTY") ? "" : !strcmp(name, "HOME") ? "/home/u" : NULL;
}

static int file(void *arg, const char *path, struct buf *ret, struct err *err) {
    (void)arg;
    for (const char *const *at = files; *at; at += 2)
        if (!strncmp(path, "/Shop/", 6) && !strcmp(path + 6, at[0])) return buf_append_str(ret, at[1]);
    return err_set(err, ERR_NOT_FOUND, "%s is missing", path);
}

static const char *text_end(void) {
    assert_int_equal(buf_append_byte(&text, '\0'), 0);
    return (const char *)text.data;
}

static const char *remarks_text(const struct stack_remarks *remarks) {
    buf_clear(&text);
    for (const struct stack_remark *one = remarks->first; one; one = one->next)
        (void)buf_printf(&text, "%s:%u: %s\n", one->file, one->line, one->text);
    return text_end();
}

static int files_read(const char *const *all) {
    files = all;
    request.directory = "/Shop";
    stack_done(&stack);
    return stack_read(&request, &(struct stack_host){.variable = variable, .file = file}, &stack);
}
#define FILES(...) ((const char *const[]){"compose.yaml", __VA_ARGS__, NULL})

static void assert_read(const char *const *all) {
    if (files_read(all)) fail_msg("%s", remarks_text(&stack.mistakes));
}

/* The masters get each service as JSON, and must make the same of it. */
static const char *plan_of(size_t index) {
    static uint8_t before[SPEC_PACKED_MAX], after[SPEC_PACKED_MAX];
    const struct compose_service *service = &stack.file.services[index];
    struct compose_service again;
    struct json_writer w;
    struct err err;
    assert_true(index < stack.file.count);
    buf_clear(&text);
    json_writer_init(&w, &text);
    compose_print(&w, service);
    if (compose_body_read(text.data, text.len, &stack.arena, &again, &err)) fail_msg("%s", err.text);
    size_t len = conclave__services__spec__pack(service->spec, before);
    assert_int_equal(len, conclave__services__spec__pack(again.spec, after));
    assert_memory_equal(before, after, len);
    buf_clear(&text);
    (void)compose_diff(NULL, service, true, &text);
    return text_end();
}

/* Each line of `parts` must occur, or must not if it begins with '!'. */
static void assert_has(const char *whole, const char *parts) {
    for (char *rest = arena_strndup(&stack.arena, parts, strlen(parts)), *part; (part = strsep(&rest, "\n"));)
        if (!strstr(whole, part + (*part == '!')) != (*part == '!'))
            fail_msg("'%s' does not hold of:\n%s", part, whole);
}

static void assert_means(const char *yaml, const char *parts) {
    assert_read(FILES(yaml));
    assert_has(plan_of(0), parts);
}

static void assert_refused(const char *const *all, const char *parts) {
    assert_int_equal(files_read(all), ERR_PARSE);
    assert_has(remarks_text(&stack.mistakes), parts);
}

static void our_own_keys_below_deploy_count_too(void **state) {
    (void)state;
    assert_means("services: {a: {image: i, deploy: {restart_policy: {x-unreachable-after: 8s, x-max-delay: 9s}}}}",
                 "x-unreachable-after: 8s\nx-max-delay: 9s");
    assert_means("services: {a: {image: i, deploy: {restart_policy: {x-unreachable-kept: true}, "
                 "update_config: {x-max-over-percent: 50}}}}",
                 "x-unreachable-kept: true\nx-max-over-percent: 50");
    assert_refused(FILES("services: {a: {image: i, deploy: {restart_policy: {x-unreachable-after: banana}}}}"),
                   "x-unreachable-after");
}

#define FAILOVER(value, service, volume)                                                                               \
    "x-failover: " value "\nservices: {a: {image: i, volumes: ['v:/v', /anonymous]" service                            \
    "}}\nvolumes: {v: {" volume "}}"

static void failover_replicates_the_kept_volumes(void **state) {
    (void)state;
    assert_means(FAILOVER("true", "", ""), "x-failover.volume-size: 5G\n\"shop_v:5G\", \"shop_a_anonymous_");
    assert_has(remarks_text(&stack.notes), "x-failover: v (5G), \nx-exclusive");
    assert_means(FAILOVER("{volume-size: '${N}GB'}", "", ""), "volume-size: 7G\nshop_v:7G");
    assert_means(FAILOVER("{}", "", "x-size: 1g"), "volume-size: 5G\nshop_v:1G");
    assert_has(remarks_text(&stack.notes), "v (1G)\n!no effect");
    assert_means(FAILOVER("{volume-size: 2G}", "", "x-replicated: true"), "shop_v:2G");
    assert_read(FILES(FAILOVER("true", "", ""), "compose.override.yaml", "x-failover: {volume-size: 3G}"));
    assert_has(plan_of(0), "shop_v:3G");
}

static void other_keys_override_failover(void **state) {
    (void)state;
    assert_means(FAILOVER("true", "", "x-replicated: false"), "shop_v:false\n!shop_v:5G");
    assert_means(FAILOVER("true", "", "x-keep: false"), "x-failover\n!shop_v:5G");
    assert_means(FAILOVER("true", ", scale: 2", "x-per-copy: true"), "x-failover\n!x-replicated");
    assert_means(FAILOVER("true", ", deploy: {mode: global}", ""), "x-failover\n!x-replicated");
    assert_means(FAILOVER("true", ", x-failover: false", ""), "!x-failover\n!x-replicated");
    assert_means(FAILOVER("false", "", ""), "!x-failover\n!x-replicated");
}

static void a_mistake_in_failover_is_never_silent(void **state) {
    (void)state;
    assert_refused(FILES(FAILOVER("20G", "", "")), "x-failover: invalid value '20G'");
    assert_refused(FILES(FAILOVER("{volume_size: 2G}", "", "")), "did you mean volume-size?");
    assert_refused(FILES(FAILOVER("{volume-size: 1M}", "", "")), "x-failover.volume-size: invalid size");
    assert_refused(FILES(FAILOVER("true", "", "x-size: big")), "volumes.v.x-size: invalid size");
    assert_means(FAILOVER("&policy {restart: always}", ", <<: *policy", ""), "!x-failover");
    assert_has(remarks_text(&stack.notes), "x-failover: this key is ignored");
    assert_means(FAILOVER("false", ", x-failover: true", ""), "!x-failover");
    assert_has(remarks_text(&stack.notes), "it belongs at the top level");
    assert_means("x-fail-over: true\n" WEB, "!x-failover");
    assert_has(remarks_text(&stack.notes), "x-fail-over: this key is ignored");
    assert_means("x-failover:\n" WEB "  deploy: {x-failover: true}", "!x-failover");
    assert_has(remarks_text(&stack.notes), "set x-failover: true\nit belongs to the top level");
}

static void names_begin_with_the_stacks(void **state) {
    (void)state;
    char name[SERVICE_NAME_MAX + 1], other[SERVICE_NAME_MAX + 1];
    assert_means(
        "services: {Mail_Out.1: {image: i, volumes: ['v:/v'], hostname: $COMPOSE_PROJECT_NAME}}\nvolumes: {v: }",
        "x-stack: shop\nx-stack-service: Mail_Out.1\n[\"shop_v:/v\"]\nhostname: shop");
    assert_string_equal(stack.file.services[0].name, "shop-mail-out-1");
    assert_means("name: My_${N}\n" WEB, "x-stack: my_7");
    assert_read(FILES(("name: a\n" WEB), ".env", "COMPOSE_PROJECT_NAME=b"));
    assert_string_equal(stack.name, "b");
    request.name = "c";
    assert_means("name: a\n" WEB, "x-stack: c");
    request.name = "C";
    assert_refused(FILES(WEB), "a stack name must consist of");
    request.name = NULL;
    assert_refused(FILES("services: {a_b: {image: i}, a.b: {image: i}}"), "would both be named shop-a-b");
    stack_service_name("a-very-long-name-of-a-stack", "and-a-very-long-name-of-a-service-number-1", name);
    stack_service_name("a-very-long-name-of-a-stack", "and-a-very-long-name-of-a-service-number-2", other);
    assert_string_not_equal(name, other);
    assert_int_equal(service_name_check(name, NULL), 0);
    stack_service_name("a", "b_", name);
    assert_int_equal(service_name_check(name, NULL), 0);
}

static void a_command_becomes_words_for_the_entrypoint(void **state) {
    (void)state;
    assert_means(WEB "  command: --listen \":9001\" --origins=* '' a\\ b",
                 "[\"--listen\", \":9001\", \"--origins=*\", \"\", \"a b\"]");
    assert_means(WEB "  command: >\n   a 1\n   b\n  entrypoint: sh -c \"x; y\"",
                 "[\"a\", \"1\", \"b\"]\n[\"sh\", \"-c\", \"x; y\"]");
    assert_means(WEB "  command: serve $$PORT\n  environment: [PORT=1, A=$$PORT]", "[\"serve\", \"$PORT\"]\n!ports");
    assert_means(WEB "  entrypoint: []\n  command: a && b", "entrypoint: [\"\"]\ncommand: [\"a\"]");
    assert_has(remarks_text(&stack.notes),
               "5: command: as in Compose, the command is not run by a shell and is truncated at '&'");
    assert_means("services: {web: {command: 'a && b $$PORT'}}", "command: a && b $PORT\nports");
    assert_refused(FILES(WEB "  command: a 'b"), "4: command: unclosed quote or parenthesis");
}

static void variables_are_read_as_compose_reads_them(void **state) {
    (void)state;
    assert_read(FILES(
        (WEB "  env_file: [a.env, {path: none, required: false}, {path: raw, format: raw}]\n"
             "  environment: {A: $URL, B: '${NONE}', C: '${EMPTY:-${N}x}${EMPTY-y}', GONE: , PORT: , N: , F: 1.10}"),
        ".env", "\xEF\xBB\xBFHOST=h # why\r\nexport URL = https://${HOST}/$$\r\nPORT: 3\r\nN=8", "a.env",
        "GONE=1\nQ=\"say \\\"$HOST\\\"\\t\\$x\ntwo\" # why\nS='$HOST\\n'\nU=${S}${F}", "raw", "R='$x' #"));
    assert_has(plan_of(0), ".A: https://h/$\n.B: \"\"\n.C: 7x\n!GONE\n.PORT: 3\n.N: 7\n.F: 1.1\n"
                           ".Q: \"say \\\"h\\\"\\t$x\\ntwo\"\n.S: $HOST\\n\n.U: $HOST\\n1.1\n.R: '$x' #");
    assert_has(remarks_text(&stack.notes), "5: the variable NONE is not set\nthe value of F is parsed as a number");
    assert_refused(
        FILES((WEB "  user: ${A:?say who}\n  hostname: ${}\n  env_file: [e, f]"), "e", "A=1\nB C=2\nD='open"),
        "4: user: the variable A is required: say who\n5: hostname: ${ must be followed by\ne:2:\ne:3:\n/Shop/f is "
        "missing");
}

static void later_files_are_merged_onto_earlier_ones(void **state) {
    (void)state;
    assert_read(
        FILES(WEB "  command: [a, b]\n  environment: [A=1, B=2, C=3]\n  volumes: [/a:/x, /b:/y]\n"
                  "  cap_add: [KILL]\n  user: u\n  cap_drop: [KILL]\n gone: {image: i}",
              "compose.override.yaml",
              "services:\n gone: !reset\n web:\n  command: c\n  environment: {B: 4, C: !reset null}\n"
              "  volumes: ['/c:/x/:ro']\n  cap_add: [KILL, CHOWN]\n  user: !reset\n  cap_drop: !override [MKNOD]\n"
              "---\nservices: {web: {hostname: h}}"));
    assert_has(plan_of(0),
               "command: [\"c\"]\n.A: 1\n.B: 4\n!.C\n[\"/c:/x:ro\", \"/b:/y\"]\n[\"KILL\", \"CHOWN\"]\n!user\n"
               "cap_drop: [\"MKNOD\"]\nhostname: h");
    assert_int_equal(stack.file.count, 1);
    request.files = (struct stack_texts){(const char *[]){"compose.yaml", "sub/b.yaml"}, 2};
    assert_read(
        FILES(WEB, "compose.override.yaml", "wrong", "sub/b.yaml", "services: {web: {env_file: e}}", "e", "A=1"));
    assert_has(plan_of(0), ".A: 1");
    request.files.count = 0;
    assert_read(
        FILES("wrong", ".env", "COMPOSE_FILE=a.yml:b.yml", "a.yml", WEB, "b.yml", "services: {web: {user: u}}"));
    assert_has(plan_of(0), "user: u");
}

static void extends_and_include_keep_their_own_directories(void **state) {
    (void)state;
    assert_read(FILES(("include: [db/c.yaml]\nservices:\n web: {extends: base, environment: [B=web]}\n"
                       " base: {extends: {file: lib/x.yaml, service: s}, profiles: !reset, user: u}"),
                      "lib/x.yaml", "services: {s: {image: i, env_file: e, environment: [B=s], profiles: [p]}}",
                      "lib/e", "A=lib", "db/c.yaml", "name: other\nservices: {db: {image: $I, env_file: e}}", "db/.env",
                      "I=pg", "db/e", "A=db"));
    assert_has(plan_of(0), "x-stack: shop\nimage: pg\n.A: db");
    assert_has(plan_of(1), "image: i\n.A: lib\n.B: web\nuser: u");
    assert_refused(FILES("services: {a: {extends: b}, b: {extends: a}, c: {extends: d}}"),
                   "circular reference\nhas no service d");
    assert_refused(FILES("include: [compose.yaml, compose.yaml]\n" WEB), "include cycle detected");
}

static void profiles_and_names_choose_services(void **state) {
    (void)state;
    const char *yaml = WEB " a: {image: i, profiles: [x]}\n b: {image: i, profiles: [x, y]}";
    assert_read(FILES(yaml));
    assert_true(stack.file.count == 1 && stack_has_key(&stack, "a") && !stack_has_key(&stack, "c"));
    assert_read(FILES(yaml, ".env", "COMPOSE_PROFILES=z,y"));
    assert_int_equal(stack.file.count, 2);
    request.profiles = (struct stack_texts){(const char *[]){"*"}, 1};
    assert_read(FILES(yaml));
    assert_int_equal(stack.file.count, 3);
    request.profiles.count = 0;
    request.services = (struct stack_texts){(const char *[]){"a"}, 1};
    assert_read(FILES(yaml));
    assert_true(stack.file.count == 3 && !stack.chosen[0] && stack.chosen[1] && !stack.chosen[2]);
    assert_refused(FILES(WEB), "has no service a");
    request.services.count = 0;
}

static void mounts_have_a_short_and_a_long_form(void **state) {
    (void)state;
    assert_means(
        WEB "  volumes:\n  - a:/a:z,ro\n  - {type: volume, source: b, target: /b/, volume: {nocopy: true}}\n"
            "  - {type: bind, source: /h, target: /h, read_only: true}\n  - c:/c\n  - d:/d\n  - /e\n"
            "  - {type: tmpfs, target: /t, tmpfs: {size: 1m, mode: 01777}}\n"
            "volumes:\n a: {driver: local, x-keep: false}\n b: {name: own, x-per-copy: true}\n c: {external: true}\n"
            " d: {driver_opts: {type: none, o: bind, device: /srv}}",
        "[\"shop_a:/a:ro\", \"own:/b\", \"/h:/h:ro\", \"c:/c\", \"/srv:/d\", \"shop_web_e_\nx-caches: [\"shop_a\"]\n"
        "x-per-copy: [\"own\", \"shop_web_e_\nx-nocopy: [\"own\"]\n/t:rw,size=1m,mode=01777");
    assert_means(WEB "  volumes_from: ['db:ro']\n db: {image: i, volumes: [/d, 'a:/a']}\nvolumes: {a: }",
                 "[\"shop_db_d_\n\"shop_a:/a:ro\"]\n!x-per-copy");
}

static void resources_have_dockers_units(void **state) {
    (void)state;
    struct policy policy;
    assert_means(WEB "  mem_limit: 1.5g\n  cpu_quota: 5000\n  mem_reservation: 64 MB",
                 "limits.memory: 1536M\nlimits.cpus: 0.05\nreservations.cpus: 0.05\nreservations.memory: 64M");
    assert_means(
        WEB
        "  deploy: {replicas: 2.0, resources: {limits: {cpus: 0, memory: 0}, reservations: {memory: 1G, cpus: 5e-1}}}",
        "replicas: 2\n!limits\nmemory: 1024M\ncpus: 0.5");
    assert_int_equal(spec_read(stack.file.services[0].spec, &policy, NULL), 0);
    assert_true(policy.limits[1].milli == RESOURCE_UNLIMITED && policy.restart.condition == RESTART_ANY);
    policy_done(&policy);
    assert_means(WEB "  deploy: {resources: {limits: {cpus: 1}}, replicas: }", "!restart_policy");
    assert_means(WEB "  deploy: {labels: {a: b}}\n  restart: on-failure", "condition: on-failure");
    assert_means(WEB "  deploy: {mode: replicated-job, replicas: 0}", "replicas: 0\n!restart_policy");
    assert_means(
        WEB "  deploy: {placement: {constraints: [node.role == manager, node.Labels.a==b, node.platform.os == linux]}}",
        "constraints: [\"node.labels.a==b\"]");
}

static void devices_with_the_same_permissions_are_different_entries(void **state) {
    (void)state;
    assert_means(WEB "  devices: ['/dev/a:rw', '/dev/b:rw']", "/dev/a:rw\n/dev/b:rw");
}

static void a_key_without_effect_gets_one_note(void **state) {
    (void)state;
    assert_read(
        FILES(WEB "  attach: true\n  oom_kill_disable: false\n  build: .\n  x-note: a\n db: {image: i, attach: true}"));
    assert_int_equal(stack.notes.count, 2);
    assert_has(remarks_text(&stack.notes),
               "4: attach: this has no effect, because\n6: build: because the image key is also set");
}

static void a_build_is_merged_and_is_read_beside_an_image_only_on_request(void **state) {
    (void)state;
    assert_read(FILES("services: {web: {build: app}}", "compose.override.yaml",
                      "services: {web: {build: {dockerfile: D, args: [N, A=b, UNSET]}}}"));
    const struct stack_build *build = stack.file.services[0].build;
    assert_string_equal(stack.file.services[0].spec->image, "images.conclave/shop-web");
    assert_string_equal(build->dockerfile, "/Shop/app/D");
    assert_int_equal(build->n_options, 2);
    assert_string_equal(build->options[0], "--build-arg=N=7");
    assert_means(WEB "  build: {isolation: a}", "image: i");
    request.build = true;
    assert_refused(FILES(WEB "  build: {isolation: a}"), "build.isolation");
    assert_means(WEB "  build: .", "image: images.conclave/i");
    request.build = false;
}

static void one_run_names_all_mistakes(void **state) {
    (void)state;
    assert_refused(
        FILES(WEB "  imgae: x\n  pid: host\n  volumes:\n  - /var/run/docker.sock:/s\n  - v:/v\n  - {type: npipe}\n"
                  "  cap_add: [FLY]\n  working_dir: w\n  stop_signal: BANG\n  deploy: {update_config: {order: any}}\n"
                  "  mem_limit: much\n api:\n  build: {isolation: a}\nvolumes:\n w: {driver: pxd}\nservics: {}"),
        "4: imgae: unknown key; did you mean image?\n5: pid: this is not supported\n7: volumes: docker.sock is not "
        "available\n8: volumes: the volume v is not declared\n9: volumes: the mount type\n10: cap_add: 'FLY'\n11: "
        "working_dir\n12: stop_signal\n13: deploy.update_config.order\n14: mem_limit\n16: build.isolation: this is not "
        "supported\n18: volumes.driver\n19: servics");
    assert_int_equal(stack.mistakes.count, 13);
}

static void a_missing_image_causes_no_further_mistakes(void **state) {
    (void)state;
    assert_refused(FILES("services:\n a: {image: '${I:?}', hostname: h}\n b: {build: ., cap_add: [KILL]}"),
                   "I is required");
    assert_int_equal(stack.mistakes.count, 1);
    assert_means(WEB "  healthcheck: {interval: .5s}", "x-image: true\ninterval: 500ms");
    assert_means(WEB "  deploy: {mode: replicated-job}", "x-schedule\n!healthcheck");
}

static void aliases_meet_a_bound(void **state) {
    (void)state;
    char yaml[2000], *end = stpcpy(yaml, "x-0: &a0 [x, x, x, x, x, x, x, x, x]\n");
    for (int i = 1; i < 12; i++)
        end += sprintf(end, "x-%d: &a%d [*a%d, *a%d, *a%d, *a%d, *a%d, *a%d]\n", i, i, i - 1, i - 1, i - 1, i - 1,
                       i - 1, i - 1);
    (void)stpcpy(end, WEB "  command: *a11");
    assert_refused(FILES(yaml), "the stack is too large");
}

static void assert_cleans(const char *bytes, size_t len, int rc, const char *expected) {
    struct err err;
    buf_clear(&text);
    (void)buf_append(&text, bytes, len);
    assert_int_equal(saved_text_clean(&text, &err), rc);
    if (rc)
        assert_non_null(strstr(err.text, expected));
    else
        assert_string_equal(text_end(), expected);
}
#define ASSERT_CLEANS(bytes, rc, expected) assert_cleans(bytes, sizeof(bytes) - 1, rc, expected)

static void files_may_be_saved_in_other_ways(void **state) {
    (void)state;
    ASSERT_CLEANS("\xEF\xBB\xBFx\r\ny\rz\n", 0, "x\ny\rz\n");
    ASSERT_CLEANS("# x\ry\r", 0, "# x\ny\n");
    ASSERT_CLEANS("\xFF\xFEx\0\xE9\0\x3D\xD8\0\xDE\r\0\n\0", 0, "x\xC3\xA9\xF0\x9F\x98\x80\n");
    ASSERT_CLEANS("\0x\x20\xAC", 0, "x\xE2\x82\xAC");
    ASSERT_CLEANS("\xFF\xFEx\0\x3D\xD8", ERR_PARSE, "not valid UTF-8 or UTF-16");
    ASSERT_CLEANS("\xFF\xFE\0\0x\0\0\0", ERR_PARSE, "UTF-32");
    ASSERT_CLEANS("xy\0", ERR_PARSE, "NUL");
    assert_means(WEB "  read_only: True\n  scale: 2.0", "read_only: true\nreplicas: 2");
    assert_means(WEB "  x-schedule: {cron: '0 3 ? * MON'}", "cron: 0 3 * * MON");
    assert_refused(FILES(WEB "  x-schedule:\n   cron: */5 * * * *"), "line 5: YAML treats a value that starts with *");
    assert_refused(FILES(WEB "  user:\xC2\xA0u\n  hostname: h"), "no-break space");
    assert_refused(FILES("{\"id\": \"/a\", \"cmd\": \"x\"}"), "a Marathon app");
}

/* ---- the manual ---- */

static char manual[100000];

/* Returns the rule of the section whose table has the key in its first column. -1: none has. */
static int manual_rule(const char *path) {
    static const char *const titles[] = {
        [STACK_SUPPORTED] = "Supported", [STACK_NOTED] = "Accepted", [STACK_REFUSED] = "Rejected"};
    char word[200];
    int rule = -1;
    (void)snprintf(word, sizeof word, "`%s`", path);
    for (const char *line = manual; (line = strchr(line, '\n')) && *++line;) {
        for (int i = 0; i < 3 && !strncmp(line, "## ", 3); i++)
            if (!strncmp(line + 3, titles[i], strlen(titles[i]))) rule = i;
        if (*line == '|' && memmem(line + 1, strcspn(line + 1, "|"), word, strlen(word))) return rule;
    }
    return -1;
}

static void keys_compare(const char *outer, const struct stack_key *key) {
    for (char path[160]; key->name; key++) {
        (void)snprintf(path, sizeof path, "%.100s%.40s", outer, key->name);
        int rule = manual_rule(path);
        if (!strncmp(key->name, "x-", 2)) continue;
        if (rule != (int)key->rule) fail_msg("%s has the rule %d, but %d in the manual", path, key->rule, rule);
        (void)snprintf(path, sizeof path, "%.100s%.40s.", outer, key->name);
        if (key->keys && strcmp(key->name, "rollback_config") != 0) keys_compare(path, key->keys);
    }
}

static void the_manual_has_each_key_under_its_rule(void **state) {
    (void)state;
    FILE *page = fopen(CONCLAVE_STACK_KEYS_MD, "re");
    assert_non_null(page);
    assert_in_range(fread(manual, 1, sizeof manual - 1, page), 1, sizeof manual - 2);
    (void)fclose(page);
    keys_compare("/", stack_top_keys);
    keys_compare("", stack_service_keys);
    keys_compare("/volumes.", stack_volume_keys);
    keys_compare("volumes[].", stack_mount_keys);
    keys_compare("/networks.", stack_network_keys);
    keys_compare("networks.", stack_attachment_keys);
    keys_compare("ports[].", stack_port_keys);
    keys_compare("/secrets.", stack_secret_keys);
    keys_compare("/configs.", stack_config_keys);
    keys_compare("secrets[].", stack_use_keys);
    keys_compare("configs[].", stack_use_keys);
    keys_compare("depends_on.", stack_need_keys);
    keys_compare("devices[].", stack_device_keys);
    keys_compare("ulimits.", stack_ulimit_keys);
    keys_compare("env_file[].", stack_env_file_keys);
    keys_compare("extends.", stack_extends_keys);
    keys_compare("build.", stack_build_keys);
    keys_compare("/include[].", stack_include_keys);
}

static void a_service_joins_its_networks(void **state) {
    (void)state;
    assert_means(WEB, "networks: [\"shop_default\"]\n!x-isolated");
    assert_means("services: {web: {command: a}}", "!networks");
    assert_means(WEB "  container_name: www\n  networks: {a: {aliases: [x]}, b: }\nnetworks: {a: , b: {name: all}}",
                 "[\"shop_a\", \"all\"]\nshop_a:x\nall:www\n!all:x\n!default");
    assert_means(WEB "  networks: [a]\nnetworks: {a: {internal: true}}", "x-isolated: true");
    assert_means(WEB "  network_mode: host\n  ports: ['80:80']", "network_mode: host\n!networks\n!ports");
    assert_means(WEB "  network_mode: service:vpn\n vpn: {image: i}", "x-network-of: shop-vpn\n!networks");
    assert_means(WEB
                 "  links: ['db:sql']\n  extra_hosts: {h: host-gateway, k: 10.1.1.1}\n  dns: 10.1.1.2\n db: {image: i}",
                 "db:sql\nhost-gateway:h\nk:10.1.1.1\n10.1.1.2");
    assert_refused(FILES(WEB "  networks: {a: {ipv4_address: 10.0.0.1}}\n  links: [db]"),
                   "'a' is not declared\nthe cluster assigns addresses\nservice 'db' does not exist");
    assert_refused(FILES(WEB "  network_mode: service:web"), "creates a circular reference");
    assert_refused(FILES(WEB "networks: {b: {driver: macvlan}}"), "networks.b.driver");
    assert_means(WEB "  networks: [a, b]\nnetworks: {a: {}, b: {driver_opts: {encrypted: ''}}}", "x-encrypted: true");
    assert_means(WEB "networks: {default: {driver_opts: {encrypted: }}}", "x-encrypted: true");
    assert_means(WEB "networks: {default: {driver_opts: {encrypted: 'false'}}}", "!x-encrypted");
    assert_means(WEB "networks: {unused: {driver_opts: {encrypted: 'true'}}}", "!x-encrypted");
    assert_refused(FILES(WEB "networks: {default: {driver_opts: {Encryption: 'on'}}}"), "unknown option Encryption");
}

static void a_service_depends_on_those_whose_names_volumes_or_network_it_takes(void **state) {
    (void)state;
    static const char *const web[] = {"web"};
    request.services = (struct stack_texts){web, 1};
    assert_means(WEB "  links: ['b:sql']\n  volumes_from: ['a:ro']\n a: {image: i}\n b: {image: i}\n c: {image: i}",
                 "depends_on: [{\"service\": \"shop-a\"}, {\"service\": \"shop-b\"}]");
    assert_true(stack.chosen[1] && stack.chosen[2] && !stack.chosen[3]);
    request.services.count = 0;
    assert_means(WEB "  network_mode: container:tunnel\n vpn: {image: i, container_name: tunnel}",
                 "x-network-of: shop-vpn\ndepends_on: [{\"service\": \"shop-vpn\"}]");
    assert_means(WEB "  links: [a]\n  depends_on: {a: {condition: service_healthy}}\n a: {image: i}",
                 "depends_on: [{\"service\": \"shop-a\", \"condition\": \"service_healthy\"}]");
    assert_refused(FILES(WEB "  network_mode: container:other"), "no service has this container_name");
    assert_refused(FILES(WEB "  links: [a]\n a: {image: i, links: [web]}"), "depends on itself");
}

static void a_port_with_a_public_side_is_published(void **state) {
    (void)state;
    assert_read(FILES("name: s\nservices: {a: {command: c, networks: [default], ports: ['80:8000'],\n"
                      "  healthcheck: {x-tcp: true}}}"));
    assert_int_equal(stack.file.services[0].spec->n_port_names, 0); /* The check asks 8000, and no port of its own. */
    assert_means(WEB "  ports: ['80:8080', '127.0.0.1:53:53/udp', '9000-9001:90-91', {target: 1, published: '2000'}]",
                 "[\"80:8080\", \"127.0.0.1:53:53/udp\", \"9000:90\", \"9001:91\", \"2000:1\"]");
    assert_means(WEB "  ports: [3000]\n  expose: [5432]", "[\"3000\"]\nexpose: [\"5432\"]\n!x-public-ports");
    assert_means(WEB "  ports: [{target: 80, published: 31000, mode: host}]", "[\"31000:80\"]\n!x-public-ports");
    assert_refused(FILES(WEB "  ports: ['1-3:1-2', '70000:1', '1:1/sctp', {published: 1}]"),
                   "same length\ninvalid port or port range '70000'\n'sctp'\nthe target key is required");
    assert_refused(FILES(WEB "  ports: ['80:80', '80:81']"), "uses a duplicate public port");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(our_own_keys_below_deploy_count_too),
        cmocka_unit_test(failover_replicates_the_kept_volumes),
        cmocka_unit_test(other_keys_override_failover),
        cmocka_unit_test(a_mistake_in_failover_is_never_silent),
        cmocka_unit_test(names_begin_with_the_stacks),
        cmocka_unit_test(a_command_becomes_words_for_the_entrypoint),
        cmocka_unit_test(a_service_joins_its_networks),
        cmocka_unit_test(a_service_depends_on_those_whose_names_volumes_or_network_it_takes),
        cmocka_unit_test(a_port_with_a_public_side_is_published),
        cmocka_unit_test(variables_are_read_as_compose_reads_them),
        cmocka_unit_test(later_files_are_merged_onto_earlier_ones),
        cmocka_unit_test(extends_and_include_keep_their_own_directories),
        cmocka_unit_test(profiles_and_names_choose_services),
        cmocka_unit_test(mounts_have_a_short_and_a_long_form),
        cmocka_unit_test(resources_have_dockers_units),
        cmocka_unit_test(a_key_without_effect_gets_one_note),
        cmocka_unit_test(devices_with_the_same_permissions_are_different_entries),
        cmocka_unit_test(a_build_is_merged_and_is_read_beside_an_image_only_on_request),
        cmocka_unit_test(one_run_names_all_mistakes),
        cmocka_unit_test(a_missing_image_causes_no_further_mistakes),
        cmocka_unit_test(aliases_meet_a_bound),
        cmocka_unit_test(files_may_be_saved_in_other_ways),
        cmocka_unit_test(the_manual_has_each_key_under_its_rule),
    };
    buf_init(&text, COMPOSE_FILE_MAX);
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    stack_done(&stack);
    buf_done(&text);
    return failed;
}
