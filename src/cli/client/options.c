/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/client/options.h"

#include <pwd.h>
#include <unistd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/hex.h"
#include "cli/client/job_context.h"
#include "cli/client/settings.h"
#include "cli/client/connection.h"
#include "cli/client/contexts.h"
#include "cli/client/dev_file.h"
#include "cli/term/print.h"
#include "net/host_file.h"
#include "net/zookeeper/zookeeper_url.h"

static const char *leading_context;

/* The cluster that this process uses. Like the connection, it is the same for all requests. */
static struct {
    char context[CONTEXT_NAME_BYTES]; /* or "" */
    char master[HOST_PORT_MAX];
    bool masters_from_context;
    bool is_one_of_several;
} chosen;

int fail(const struct err *err) {
    struct err copy = *err;
    const char *prefix = "conclave: ";
    /* An error can quote another user's names and messages. */
    for (char *rest = copy.text, *line; (line = strsep(&rest, "\n")); prefix = "") {
        text_plain(line);
        fprintf(stderr, "%s%s\n", prefix, line);
    }
    return err_exit_status(err->code);
}

void options_dev_masters(struct options *o) {
    for (unsigned i = 0; i < DEV_MASTERS; i++)
        (void)snprintf(o->masters[i], sizeof o->masters[i], DEV_MASTER_HOST ":%d", i + 1, MASTER_HTTP_PORT);
    o->master_count = DEV_MASTERS;
}

static void masters_take(struct options *o, const struct address *list, size_t n) {
    for (size_t i = 0; i < n; i++) {
        char out[ADDRESS_TEXT_MAX];
        (void)snprintf(o->masters[i], sizeof o->masters[i], "%.127s", address_format(&list[i], out));
    }
    o->master_count = n;
}

/* What this user and this host know of clusters. */
struct known {
    struct client_settings settings;
    struct login login;
    const char *context; /* the name of `login`, or NULL if there is none */
    bool by_flag;        /* --context was given, so variables that describe another cluster are ignored */
    struct context_list contexts;
    struct host_cluster host;
    struct err several; /* set if this host belongs to several clusters */
};

static const char *or_else(const char *text, const char *otherwise) {
    return text && *text ? text : otherwise;
}

/* Flags also receive values from the environment, so `flag` can be the variable itself. */
static const char *setting_get(const struct known *k, const char *flag, const char *variable) {
    const char *value = getenv(variable);
    if (k->by_flag) return flag == value ? NULL : or_else(flag, NULL);
    return or_else(flag, or_else(value, NULL));
}

static int context_read(struct options *o, struct known *k, struct err *err) {
    const char *variable = getenv("CONCLAVE_CONTEXT");
    struct err cause;
    if (!o->context || o->context == variable) o->context = or_else(leading_context, or_else(variable, NULL));
    if (o->context && !strcmp(o->context, JOB_CONTEXT)) return 0;
    contexts_list(&k->contexts);
    const char *name = or_else(o->context, k->contexts.current);
    int rc = context_load(name, &k->login, &cause);
    k->context = rc ? NULL : name;
    k->by_flag = k->context && o->context && o->context != variable;
    if (rc == 0 || o->manages_contexts) return 0;
    if (o->context) return err_set(err, ERR_INVALID, "%s", cause.text); /* never fall back to another cluster */
    if (rc != ERR_NOT_FOUND) fprintf(stderr, "conclave: note: ignoring the saved login: %s\n", cause.text);
    return 0;
}

static void known_read(struct known *k) {
    struct err err;
    int rc = client_settings_read(client_settings_path(), &k->settings, &err);
    if (rc == ERR_INVALID) fprintf(stderr, "conclave: note: ignoring the configuration file: %s\n", err.text);
    (void)host_files_read(getenv("CONCLAVE_RUN_DIR"), &k->host, &k->several);
}

static int masters_choose(struct options *o, const char *text, const struct known *k, struct err *err) {
    struct address list[MASTERS_MAX];
    size_t n;
    if (text && *text) {
        bool flag = text == o->masters_text;
        o->masters_by = flag ? MASTERS_BY_FLAG : MASTERS_BY_ENVIRONMENT;
        int rc = zk_url_is(text) ? zk_url_hosts(text, MASTER_HTTP_PORT, list, &n, err)
                                 : address_list_parse(text, MASTER_HTTP_PORT, ADDRESS_URL, list, MASTERS_MAX, &n, err);
        if (rc) return err_wrap(err, flag ? "--master" : "CONCLAVE_MASTERS");
        masters_take(o, list, n);
    } else if (k->context &&
               address_list_parse(k->login.masters, MASTER_HTTP_PORT, ADDRESS_URL, list, MASTERS_MAX, &n, NULL) == 0) {
        o->masters_by = MASTERS_BY_LOGIN;
        masters_take(o, list, n);
    } else if (k->settings.master && address_list_parse(k->settings.master, MASTER_HTTP_PORT, ADDRESS_URL, list,
                                                        MASTERS_MAX, &n, NULL) == 0) {
        o->masters_by = MASTERS_BY_FILE;
        masters_take(o, list, n);
    } else if (k->host.master_n || k->several.code) { /* with several, commands that ask nobody go on */
        o->masters_by = MASTERS_BY_HOST;
        (void)snprintf(o->masters_why, sizeof o->masters_why, "%s", k->several.text);
        masters_take(o, k->host.masters, k->host.master_n);
    } else {
        o->masters_by = MASTERS_BY_DEV;
        options_dev_masters(o);
    }
    return 0;
}

static bool masters_overlap(const struct options *o, const struct address *list, size_t n) {
    char text[ADDRESS_TEXT_MAX];
    for (size_t i = 0; i < n; i++)
        for (size_t k = 0; k < o->master_count; k++)
            if (!strcmp(address_format(&list[i], text), o->masters[k])) return true;
    return false;
}

/* Different clusters can have the same private or tunnel addresses, so an explicit CA must match as well. */
static bool login_matches(const struct options *o, const struct known *k, const struct login *login) {
    const char *ca = setting_get(k, o->ca, "CONCLAVE_CA");
    if (ca && login->has_ca && !login_shares_ca(login, ca)) return false;
    if (k->by_flag && login->has_ca) return true; /* TLS verifies any address before the token is sent. */
    for (size_t i = 0; i < o->master_count; i++)
        if (login_has_master(login, o->masters[i])) return true;
    return false;
}

/* Finds the login for explicitly named masters: the selected context, or otherwise the only one that matches. */
static void context_match(const struct options *o, struct known *k) {
    if (k->context && login_matches(o, k, &k->login)) return;
    size_t matches = 0;
    for (size_t i = 0; !k->by_flag && i < k->contexts.count; i++) {
        struct login login;
        if (context_load(k->contexts.names[i], &login, NULL) || !login_matches(o, k, &login)) continue;
        k->context = k->contexts.names[i];
        k->login = login;
        matches++;
    }
    if (matches != 1) k->context = NULL;
}

/* A login or a socket is used only for the cluster that it belongs to. */
static void connection_choose(const struct options *o, bool https, const struct known *k) {
    struct connection c = {.ca = setting_get(k, o->ca, "CONCLAVE_CA"),
                           .token = setting_get(k, NULL, "CONCLAVE_TOKEN"),
                           .socket = setting_get(k, NULL, "CONCLAVE_SOCKET"),
                           .https = https};
    if (k->context) {
        c.by_login = !c.token;
        if (c.by_login || (o->masters_by == MASTERS_BY_LOGIN && !c.ca)) c.cluster = k->login.cluster;
        c.token = or_else(c.token, k->login.token);
        if (k->login.has_ca) c.ca = or_else(c.ca, k->login.path);
    }
    if (*k->host.ca && masters_overlap(o, k->host.masters, k->host.master_n)) {
        if (access(k->host.ca, R_OK) == 0) c.ca = or_else(c.ca, k->host.ca);
        if (!c.token) c.socket = or_else(c.socket, k->host.socket);
    }
    if (o->masters_by != MASTERS_BY_DEV) c.ca = or_else(c.ca, k->settings.ca);
    connection_set(&c);
}

/* The cluster that this host belongs to counts too, although it needs no context. */
static bool knows_several_clusters(const struct known *k) {
    struct login login;
    char text[ADDRESS_TEXT_MAX];
    if (k->contexts.count != 1) return k->contexts.count > 1;
    if (!k->host.master_n || context_load(k->contexts.names[0], &login, NULL)) return false;
    hex16_text(k->host.cluster_id, text);
    if (login_cluster_differs(&login, text)) return true;
    if (login.has_ca && access(k->host.ca, R_OK) == 0) return !login_shares_ca(&login, k->host.ca);
    for (size_t i = 0; i < k->host.master_n; i++)
        if (login_has_master(&login, address_format(&k->host.masters[i], text))) return false;
    return true;
}

/* ---- inside a job ---- */

static void job_connect(const struct job_context *job) {
    connection_set(&(struct connection){.ca = job->ca, .token = job->token, .by_job = *job->token != '\0'});
    memset(&chosen, 0, sizeof chosen);
}

static void job_use(struct options *o, const struct job_context *job) {
    o->masters_by = MASTERS_BY_JOB;
    masters_take(o, job->masters, job->master_count);
    job_connect(job);
}

bool options_use_job(struct options *o) {
    struct job_context job;
    if (!job_context_read(&job)) return false;
    job_use(o, &job);
    return true;
}

/* A job inherits CONCLAVE_MASTERS and CONCLAVE_CA from its submitter. So they may name the job's cluster by other
 * addresses, and by a file that this host lacks. */
static bool may_name_job_cluster(const struct options *o, const struct known *k, const struct job_context *job) {
    const char *ca = setting_get(k, o->ca, "CONCLAVE_CA");
    if (o->masters_by != MASTERS_BY_ENVIRONMENT || !job->ca) return false;
    return !ca || access(ca, R_OK) != 0 || ca_files_overlap(job->ca, ca);
}

/* The job's identity is the fallback for a command without a credential of its own. Its token is sent only to masters
 * of the job's CA, whichever addresses are used. */
static bool job_fall_back(struct options *o, const struct known *k) {
    struct job_context job;
    if (k->context || setting_get(k, NULL, "CONCLAVE_TOKEN") || setting_get(k, NULL, "CONCLAVE_SOCKET")) return false;
    if (o->manages_contexts || !job_context_read(&job)) return false;
    bool names_masters = o->masters_by == MASTERS_BY_FLAG || o->masters_by == MASTERS_BY_ENVIRONMENT;
    bool is_job_cluster = masters_overlap(o, job.masters, job.master_count);
    if (!names_masters || (is_job_cluster && o->masters_by == MASTERS_BY_ENVIRONMENT))
        job_use(o, &job);
    else if (is_job_cluster || may_name_job_cluster(o, k, &job))
        job_connect(&job);
    else
        return false;
    return true;
}

int options_masters_read(struct options *o, struct err *err) {
    struct known known = {.context = NULL};
    int rc = context_read(o, &known, err);
    if (rc) return rc;
    if (o->context && !strcmp(o->context, JOB_CONTEXT)) {
        if (options_use_job(o)) return 0;
        return err_set(err, ERR_INVALID,
                       "the context " JOB_CONTEXT
                       " exists only in a job with an identity: see conclave batch run --help");
    }
    known_read(&known);
    if (o->masters_text) o->masters_text = setting_get(&known, o->masters_text, "CONCLAVE_MASTER");
    const char *text = setting_get(&known, o->masters_text, "CONCLAVE_MASTERS");
    rc = masters_choose(o, text, &known, err);
    if (rc) return rc;
    if (text) context_match(o, &known);
    if (job_fall_back(o, &known)) return 0;
    if (o->masters_by == MASTERS_BY_FILE) text = known.settings.master;
    connection_choose(o, text && strcasestr(text, "https://"), &known);
    (void)snprintf(chosen.context, sizeof chosen.context, "%s", or_else(known.context, ""));
    memcpy(chosen.master, o->masters[0], sizeof chosen.master);
    /* An admin socket leads to its own cluster, whichever masters the context lists. */
    chosen.masters_from_context = o->masters_by == MASTERS_BY_LOGIN && !*connection_get()->socket;
    chosen.is_one_of_several = knows_several_clusters(&known);
    return 0;
}

void options_set_context(const char *name) {
    leading_context = name;
}

const char *options_context(void) {
    return chosen.context;
}

void options_save_masters(const char *masters) {
    if (chosen.masters_from_context) (void)context_set_masters(chosen.context, connection_get()->token, masters, NULL);
}

void options_announce_cluster(void) {
    static bool announced;
    const struct connection *c = connection_get();
    if (announced || !chosen.is_one_of_several || c->direct) return; /* conclave dev ignores the context. */
    announced = true;
    if (*c->socket)
        fprintf(stderr, "conclave: using this host's cluster (%s)\n", c->socket);
    else if (*chosen.context)
        fprintf(stderr, "conclave: using context %s (%s)\n", chosen.context, chosen.master);
    else
        fprintf(stderr, "conclave: using the cluster at %s\n", chosen.master);
}

int masters_silent(const struct options *o, const char *why, struct err *err) {
    static const char *const next[] = {
        [MASTERS_BY_FLAG] = "check --master and make sure the masters are running",
        [MASTERS_BY_ENVIRONMENT] = "check CONCLAVE_MASTERS and make sure the masters are running",
        [MASTERS_BY_LOGIN] = "the addresses were saved by conclave login; to clear them, run conclave logout",
        [MASTERS_BY_JOB] = "the masters are stopped, or unreachable from the network of this job",
        [MASTERS_BY_FILE] =
            "check the master setting in /etc/conclave/conclave.conf and make sure the masters are running",
        [MASTERS_BY_HOST] = "the masters configured for this host are stopped or unreachable",
    };
    if (o->master_count == 0) return err_set(err, ERR_NO_QUORUM, "%s; select a cluster with --master", o->masters_why);
    if (o->masters_by == MASTERS_BY_DEV && client_settings_of_member())
        return err_set(err, ERR_NO_QUORUM,
                       "cannot reach any master because Conclave is not running on this host: check systemctl status "
                       "'conclave-*'");
    if (o->masters_by == MASTERS_BY_DEV && dev_is_down())
        return err_set(err, ERR_NO_QUORUM,
                       "cannot reach any master because the dev cluster is down: start it with conclave dev up");
    if (o->masters_by == MASTERS_BY_DEV)
        return err_set(err, ERR_NO_QUORUM,
                       "cannot reach any master because no cluster is configured: pass --master HOST, run conclave "
                       "login HOST, or start a local cluster with conclave dev up");
    return err_set(err, ERR_NO_QUORUM, "cannot reach any master%s%.100s%s; %s", *why ? " (" : "", why, *why ? ")" : "",
                   next[o->masters_by]);
}

static int output_read(struct options *o, struct err *err) {
    static const char *const names[] = {"table", "json", "jsonl"};
    if (o->json) o->output_text = "json";
    if (!o->output_text) return 0;
    if (!strcmp(o->output_text, "wide")) {
        print_wide();
        return 0;
    }
    for (int i = 0; i < 3; i++)
        if (!strcmp(o->output_text, names[i])) {
            o->output = (enum output)i;
            return 0;
        }
    return err_set(err, ERR_INVALID, "--output must be table, wide, json or jsonl, got '%.20s'", o->output_text);
}

int options_parse(const struct flag *table, struct options *o, int argc, char **argv, int *ret_rest, int *ret_exit) {
    struct err err = {0};
    int rc = usage_parse(table, argc, argv, ret_rest, &err);
    *ret_exit = 0;
    if (rc == 0) rc = output_read(o, &err);
    if (rc == 0) rc = options_masters_read(o, &err);
    if (rc < 0) *ret_exit = usage_error(&err);
    return rc;
}

const char *options_user(void) {
    const char *name = getenv("USER");
    if (name && *name) return name;
    const struct passwd *entry = getpwuid(geteuid());
    return entry ? entry->pw_name : "nobody";
}
