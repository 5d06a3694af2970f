/* SPDX-License-Identifier: Apache-2.0
 * conclave config get|set shows and changes the configuration of the cluster, which is part of the replicated state. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/number.h"
#include "base/size.h"
#include "cli/client/api.h"
#include "cli/cluster/config.h"
#include "cli/cluster/config_url.h"
#include "cli/term/list.h"
#include "cli/term/print.h"
#include "scheduler/state/config.h"
#include "scheduler/state/notices.h"
#include "wire/json_write.h"

/* The keys are CONFIG_KEYS, and some that are no number or have rules of their own. */
static const struct key {
    const char *name, *what;
} keys[] = {
#define KEY_ROW(number, key, kind, value, smallest, largest, what) {#key, what},
    CONFIG_KEYS(KEY_ROW)
#define TEXT_ROW(number, key, kind, usual, valid, rule, what) {#key, what},
        CONFIG_TEXTS(TEXT_ROW)
#undef TEXT_ROW
#undef KEY_ROW
            {"http_names", "additional host names accepted on the HTTP ports: NAME,..."},
    {"plain_http", "networks from which frameworks may send credentials without TLS: 10.0.0.0/8,..."},
    {"region", "region of the masters; workloads must opt in to run on agents in other regions"},
    {WEBHOOK_URL, "webhook called when an alert fires or resolves; stored encrypted and never shown"},
    {HEARTBEAT_URL, "URL called every minute while the cluster has a quorum; stored encrypted"},
    {"level", "feature level; must be supported by every master and cannot be lowered"},
};
#define KEY_COUNT (sizeof keys / sizeof *keys)

void config_keys_each(void (*each)(void *ctx, const char *key, const char *about), void *ctx) {
    for (size_t i = 0; i < KEY_COUNT; i++)
        each(ctx, keys[i].name, keys[i].what);
}

/* Finds a key; "agent-timeout-ms" is "agent_timeout_ms". Returns NULL after an error message if there is none. */
static const char *key_find(const char *text) {
    char name[64];
    (void)snprintf(name, sizeof name, "%.63s", text);
    for (char *p = name; *p; p++)
        if (*p == '-') *p = '_';
    for (size_t i = 0; i < KEY_COUNT; i++)
        if (!strcmp(keys[i].name, name)) return keys[i].name;
    int shown = (int)strcspn(name, "=:"); /* What follows may be a secret URL. */
    fprintf(stderr, "conclave: unknown configuration key '%.*s'; valid keys are", shown < 60 ? shown : 60, text);
    for (size_t i = 0; i < KEY_COUNT; i++)
        fprintf(stderr, "%s %s", i ? "," : "", keys[i].name);
    fprintf(stderr, "\n");
    return NULL;
}

static void key_value(const Conclave__Admin__ClusterConfig *c, const char *key, char ret[STATE_HTTP_NAMES_MAX]) {
    uint64_t number = c->level;
    ret[0] = '\0';
    if (!strcmp(key, "http_names")) {
        size_t at = 0;
        for (size_t i = 0; i < c->n_http_names && at < STATE_HTTP_NAMES_MAX; i++)
            at += (size_t)snprintf(ret + at, STATE_HTTP_NAMES_MAX - at, "%s%s", i ? "," : "", c->http_names[i]);
        return;
    }
    if (!strcmp(key, "plain_http")) {
        (void)snprintf(ret, STATE_HTTP_NAMES_MAX, "%s", c->plain_http ? c->plain_http : "");
        return;
    }
    if (!strcmp(key, "region")) {
        (void)snprintf(ret, STATE_HTTP_NAMES_MAX, "%s", c->region ? c->region : "");
        return;
    }
    if (is_cluster_url(key)) {
        const char *condition = !strcmp(key, WEBHOOK_URL) ? c->webhook_url : c->heartbeat_url;
        (void)snprintf(ret, STATE_HTTP_NAMES_MAX, "%s", condition ? condition : "");
        return;
    }
#define TEXT_VALUE(number, name, kind, usual, ...)                                                                     \
    if (!strcmp(key, #name)) text = c->name ? c->name : (usual);
    const char *text = NULL;
    CONFIG_TEXTS(TEXT_VALUE)
#undef TEXT_VALUE
    if (text) {
        (void)snprintf(ret, STATE_HTTP_NAMES_MAX, "%s", text);
        return;
    }
#define KEY_VALUE(key_number, name, ...)                                                                               \
    if (!strcmp(key, #name)) number = c->name;
    CONFIG_KEYS(KEY_VALUE)
#undef KEY_VALUE
    (void)snprintf(ret, STATE_HTTP_NAMES_MAX, "%" PRIu64, number);
}

static void config_print(const Conclave__Admin__ClusterConfig *c) {
    static const struct column columns[] = {{.title = "KEY"}, {.title = "VALUE"}, {.title = "WHAT"}, {0}};
    static char values[KEY_COUNT][STATE_HTTP_NAMES_MAX];
    const char *cells[KEY_COUNT][3], **rows[KEY_COUNT];
    for (size_t i = 0; i < KEY_COUNT; i++) {
        key_value(c, keys[i].name, values[i]);
        rows[i] = memcpy(cells[i], (const char *[]){keys[i].name, values[i], keys[i].what}, sizeof cells[i]);
    }
    list_print(OUTPUT_TABLE, columns, rows, KEY_COUNT, NULL);
    if (c->changed) printf("\nlast changed at %s\n", c->changed);
}

CLI_COMMAND("config", "get", config_get_main, "[KEY]", .help = "show the cluster's configuration");
int config_get_main(int argc, char **argv) {
    struct options o = {0};
    const struct flag table[] = {OPTION_FLAGS(o), {0}};
    struct err err = {0};
    struct arena arena;
    const Conclave__Admin__ClusterConfig *c = NULL;
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    const char *key = rest < argc ? key_find(argv[rest]) : NULL;
    if (rest < argc && !key) return EXIT_USAGE;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    const struct request how = {.headers = {READ_LINEARIZABLE}, .timeout_ms = 5000, .follow = true};
    int rc = api_ask(&o, API(get_config, &c), &how, &arena, &err);
    if (rc == 0) {
        char value[STATE_HTTP_NAMES_MAX];
        if (key) key_value(c, key, value);
        if (key)
            printf("%s\n", value);
        else if (o.output == OUTPUT_TABLE)
            config_print(c);
        else
            print_row(&c->base);
    }
    arena_done(&arena);
    return rc ? fail(&err) : 0;
}

/* Reads a number, or on and off for the key encryption. It may have a unit if the key ends in _ms (20s) or in _bytes
 * (2G). */
static bool number_read(const char *key, const char *value, uint64_t *ret) {
    const char *end = strrchr(key, '_');
    if (!strcmp(key, "encryption") && (!strcmp(value, "on") || !strcmp(value, "true"))) return *ret = 1, true;
    if (!strcmp(key, "encryption") && (!strcmp(value, "off") || !strcmp(value, "false"))) return *ret = 0, true;
    if (end && !strcmp(end, "_ms") && duration_parse(value, ret)) return true;
    if (end && !strcmp(end, "_bytes")) return size_parse(value, UINT64_MAX, ret);
    return number_parse(value, strlen(value), UINT64_MAX, ret);
}

/* Writes the member that sets `key`. Returns false after an error message if the key cannot have this value. */
static bool setting_write(const char *key, const char *value, struct json_writer *w) {
    if (!strcmp(key, "http_names")) {
        if (!config_names_sound(value)) {
            fprintf(stderr,
                    "conclave: http_names must be a comma-separated list of host names without ports (max %d), got "
                    "'%.80s'; use '' to clear the list\n",
                    CONFIG_HTTP_NAMES_MAX, value);
            return false;
        }
        member_array(w, key);
        do { /* A single empty name clears the list. */
            json_string_len(w, value, strcspn(value, ","));
            value += strcspn(value, ",");
        } while (*value++);
        json_end_array(w);
        return true;
    }
    /* An empty variable would open all ports, and 0.0.0.0 would close them. */
    if (!strcmp(key, "public_addresses") && (!*value || !strcmp(value, "0.0.0.0"))) {
        fprintf(stderr, "conclave: invalid value '%s' for public_addresses: use 0.0.0.0/0 for all addresses\n", value);
        return false;
    }
    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field_by_name(&conclave__log__config__descriptor, key);
    if (field->type == PROTOBUF_C_TYPE_STRING) {
        Conclave__Log__Config config = CONCLAVE__LOG__CONFIG__INIT;
        struct err err;
        memcpy((char *)&config + field->offset, &value, sizeof value);
        if (config_check(&config, &err)) {
            (void)fail(&err);
            return false;
        }
        member_string(w, key, value);
        return true;
    }
    uint64_t number;
    if (!number_read(key, value, &number)) {
        fprintf(stderr, "conclave: %s must be %s, got '%.40s'\n", key,
                strcmp(key, "encryption") ? "a whole number" : "on or off", value);
        return false;
    }
    member_u64(w, key, number);
    return true;
}

static const char *empty_means(const char *key) {
#define TEXT_USUAL(number, name, kind, usual, ...)                                                                     \
    if (!strcmp(key, #name) && sizeof(usual) > 1) return (usual);
    CONFIG_TEXTS(TEXT_USUAL)
#undef TEXT_USUAL
    return "empty";
}

CLI_COMMAND(
    "config", "set", config_set_main, "KEY VALUE", .help = "set a configuration key, or raise the feature level",
    .about =
        "For webhook_url and heartbeat_url, use - as VALUE to read the URL from standard input, or '' to remove it.");
int config_set_main(int argc, char **argv) {
    struct options o = {0};
    const char *expected = NULL;
    bool force = false;
    const struct flag table[] = {
        OPTION_FLAGS(o),
        {"if", FLAG_STRING, &expected, 0, 40, false, "INDEX.N",
         "apply only if the configuration was last changed at log position INDEX.N (see config get)"},
        {"force", FLAG_BOOL, &force, 0, 0, false, "", "raise the feature level even if a master may not support it"},
        {0}};
    struct err err = {0};
    struct answer answer;
    struct json_writer w;
    struct buf body;
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    const char *key = key_find(argv[rest]), *value = argv[rest + 1];
    if (key && is_cluster_url(key)) {
        if (expected) (void)err_set(&err, ERR_INVALID, "--if cannot be used with %s, which is stored as a secret", key);
        return expected ? usage_error(&err) : config_url_set(&o, key, value);
    }
    buf_init(&body, 4096);
    json_writer_init(&w, &body);
    json_begin_object(&w);
    if (!key || !setting_write(key, value, &w)) {
        buf_done(&body);
        return EXIT_USAGE;
    }
    json_end_object(&w);
    (void)buf_append_byte(&body, '\0');
    const struct api_call *call = API_JSON(update_config, (const char *)body.data, &answer, .force_level = force,
                                           .if_changed = expected, .has_if_changed = expected != NULL);
    int rc = api_change(&o, call, NULL, &err);
    buf_done(&body);
    if (rc) return fail(&err);
    if (o.output == OUTPUT_TABLE && !strcmp(key, "public_addresses") && !strstr(value, "0.0.0.0/0"))
        fprintf(stderr, "conclave: note: public ports now listen only on the local interface addresses in this list. "
                        "Cloud NAT addresses are not interface addresses and have no effect. This setting does not "
                        "restrict which clients can connect\n");
    if (o.output == OUTPUT_TABLE && !strcmp(key, "public_ipv6_addresses") && *value)
        fprintf(stderr, "conclave: note: services see IPv6 clients under an IPv4 address, which is private only if the "
                        "client's address is. The host firewall's input chain must allow the ports\n");
    if (o.output == OUTPUT_TABLE && !strcmp(key, "key_generation"))
        fprintf(stderr,
                "conclave: note: the encryption keys are rotated only when the value of key_generation changes\n");
    if (o.output == OUTPUT_TABLE)
        printf("%s is now %s\n", key, *value ? value : empty_means(key));
    else
        printf("%.*s\n", (int)answer.body.len, answer.body.data ? (const char *)answer.body.data : "");
    answer_done(&answer);
    return 0;
}
