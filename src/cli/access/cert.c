/* SPDX-License-Identifier: Apache-2.0
 * conclave cert ca|master|agent|show makes and reads the certificates for --tls-ca, --tls-cert and --tls-key
 * (net/tls.h). The key of the certificate authority stays in its directory. A host gets only its own files. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/clock.h"
#include "base/flags.h"
#include "base/hex.h"
#include "cli/client/options.h"
#include "cli/term/print.h"
#include "cli/term/usage.h"
#include "net/ports.h"
#include "net/tls_cert.h"
#include "wire/json_write.h"

#define CA_DAYS   3650
#define LEAF_DAYS 825

struct cert_flags {
    const char *dir, *cluster_id, *name, *hosts;
    uint64_t days, node;
    bool replace;
};

#define CERT_FLAGS(f)                                                                                                  \
    {"dir", FLAG_STRING, &(f).dir, 0,                                                                                  \
     3000,  true,        "DIR",    "directory for the certificate authority and the generated files"},                 \
        {"days", FLAG_U64, &(f).days, 1, TLS_CERT_DAYS_MAX, false, "N", "how long the certificate is valid"}, {        \
        "replace", FLAG_BOOL, &(f).replace, 0, 0, false, "", "overwrite existing files"                                \
    }
#define CLUSTER_FLAG(f)                                                                                                \
    {                                                                                                                  \
        "cluster-id", FLAG_STRING, &(f).cluster_id, 0, 64, true, "HEX",                                                \
            "cluster ID configured on the masters, as 32 hexadecimal digits"                                           \
    }
#define HOST_FLAG(f)                                                                                                   \
    {                                                                                                                  \
        "host", FLAG_STRING, &(f).hosts, 0, 2000, false, "LIST",                                                       \
            "addresses and host names that HTTPS clients connect to"                                                   \
    }

/* Reads the flags. Returns 0 to go on. Otherwise help or an error was printed, and *ret_exit is the exit status. */
static int cert_parse(const struct flag *table, int argc, char **argv, int *ret_exit) {
    struct err err = {0};
    int rest, rc = usage_parse(table, argc, argv, &rest, &err);
    *ret_exit = rc < 0 ? usage_error(&err) : 0;
    return rc;
}

static int sign(const struct cert_flags *f, const char *name, const struct tls_identity *identity) {
    struct err err = {0};
    char uri[TLS_URI_MAX];
    const struct tls_cert_request request = {
        .dir = f->dir, .name = name, .hosts = f->hosts, .days = (unsigned)f->days, .replace = f->replace};
    if (tls_cert_sign(&request, identity, &err)) return fail(&err);
    printf("%s/%s.pem and %s.key: %s, %" PRIu64 " days\n", f->dir, name, name, tls_identity_format(identity, uri),
           f->days);
    return 0;
}

CLI_COMMAND("cert", "ca", cert_ca_main, .help = "create a certificate authority for a cluster",
            .about = "Copy DIR/ca.pem to every host, and keep DIR/ca.key secret.");
int cert_ca_main(int argc, char **argv) {
    struct cert_flags f = {.days = CA_DAYS};
    const struct flag table[] = {CERT_FLAGS(f), {0}};
    struct err err = {0};
    int code;
    if (cert_parse(table, argc, argv, &code)) return code;
    if (mkdir(f.dir, 0700) && errno != EEXIST) {
        (void)err_sys(&err, errno, "making %s", f.dir);
        return fail(&err);
    }
    const struct tls_cert_request request = {.dir = f.dir, .days = (unsigned)f.days, .replace = f.replace};
    if (tls_cert_ca(&request, &err)) return fail(&err);
    printf("%s/ca.pem and ca.key, %" PRIu64 " days\n", f.dir, f.days);
    return 0;
}

CLI_COMMAND("cert", "master", cert_master_main, .help = "create a master certificate",
            .about = "Creates DIR/master-ID.pem and DIR/master-ID.key.");
int cert_master_main(int argc, char **argv) {
    struct cert_flags f = {.days = LEAF_DAYS};
    const struct flag table[] = {CERT_FLAGS(f),
                                 CLUSTER_FLAG(f),
                                 HOST_FLAG(f),
                                 {"node", FLAG_U64, &f.node, 1, INT64_MAX, false, "ID", "the master's ID in --peers"},
                                 {0}};
    struct tls_identity identity = {.role = TLS_MASTER};
    struct err err = {0};
    char name[40], hosts[TLS_HOSTS_MAX];
    int code;
    if (cert_parse(table, argc, argv, &code)) return code;
    if (f.node == 0) (void)err_set(&err, ERR_INVALID, "--node is required: specify the master's ID in --peers");
    if (err.code || cluster_id_parse(f.cluster_id, identity.cluster_id, &err)) return usage_error(&err);
    identity.node = f.node;
    (void)snprintf(name, sizeof name, "master-%" PRIu64, f.node);
    (void)snprintf(hosts, sizeof hosts, "%s%s" MASTERS_NAME, f.hosts ? f.hosts : "", f.hosts && *f.hosts ? "," : "");
    f.hosts = hosts;
    return sign(&f, name, &identity);
}

CLI_COMMAND("cert", "agent", cert_agent_main, .help = "create an agent certificate",
            .about = "Creates DIR/NAME.pem and DIR/NAME.key.");
int cert_agent_main(int argc, char **argv) {
    struct cert_flags f = {.days = LEAF_DAYS};
    const struct flag table[] = {
        CERT_FLAGS(f),
        CLUSTER_FLAG(f),
        HOST_FLAG(f),
        {"name", FLAG_STRING, &f.name, 1, TLS_NAME_MAX, false, "NAME",
         "agent name, also used for the file names (default: one certificate shared by all agents)"},
        {0}};
    struct tls_identity identity = {.role = TLS_AGENT};
    struct err err = {0};
    int code;
    if (cert_parse(table, argc, argv, &code)) return code;
    if (cluster_id_parse(f.cluster_id, identity.cluster_id, &err)) return usage_error(&err);
    if (!f.name) return sign(&f, "agent", &identity);
    if (!tls_name_valid(f.name, strlen(f.name))) {
        (void)err_set(&err, ERR_INVALID, "--name may contain only letters, digits, '.', '-' and '_'");
        return usage_error(&err);
    }
    (void)snprintf(identity.name, sizeof identity.name, "%s", f.name);
    return sign(&f, f.name, &identity);
}

static void show_json(const struct tls_cert_info *info, const char *begins, const char *ends, int64_t left_s) {
    struct buf out;
    struct json_writer w;
    buf_init(&out, TLS_FILE_BYTES_MAX);
    json_writer_init(&w, &out);
    json_begin_object(&w);
    json_key(&w, "identity");
    json_string(&w, info->identity[0] ? info->identity : NULL);
    json_key(&w, "hosts");
    json_string(&w, info->hosts);
    json_key(&w, "ca");
    json_bool(&w, info->ca);
    json_key(&w, "from");
    json_string(&w, begins);
    json_key(&w, "until");
    json_string(&w, ends);
    json_key(&w, "seconds_left");
    json_i64(&w, left_s);
    json_end_object(&w);
    if (json_writer_finish(&w) == 0) printf("%.*s\n", (int)out.len, (const char *)out.data);
    buf_done(&out);
}

CLI_COMMAND("cert", "show", cert_show_main, "FILE", .help = "show a certificate's identity and expiration date",
            .about = "Exits with 1 if the certificate has expired.");
int cert_show_main(int argc, char **argv) {
    struct options o = {0};
    const struct flag table[] = {OPTION_FLAGS(o), {0}};
    struct tls_cert_info info;
    struct err err = {0};
    char begins[32], ends[32];
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    if (tls_cert_info(argv[rest], &info, &err)) return fail(&err);
    int64_t left = info.ends_wall_s - (int64_t)(clock_wall_ms() / 1000);
    if (o.output != OUTPUT_TABLE) {
        show_json(&info, wall_text((uint64_t)info.begins_wall_s * 1000, begins),
                  wall_text((uint64_t)info.ends_wall_s * 1000, ends), left);
        return left < 0 ? 1 : 0;
    }
    printf("identity  %s\n", info.identity[0] ? info.identity
                             : info.ca        ? "a certificate authority"
                                              : "none: `conclave cert` did not make it");
    if (*info.hosts) print_line_end((size_t)printf("hosts     "), info.hosts);
    printf("from      %s\n", wall_text((uint64_t)info.begins_wall_s * 1000, begins));
    printf("until     %s (%s%" PRId64 " days)\n", wall_text((uint64_t)info.ends_wall_s * 1000, ends),
           left < 0 ? "expired, " : "", left / 86400);
    return left < 0 ? 1 : 0;
}
