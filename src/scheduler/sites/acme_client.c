/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/sites/acme_client.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <curl/curl.h>

#include "backup/scratch.h"
#include "backup/subprocess.h"
#include "base/check.h"
#include "base/files/whole_file.h"
#include "scheduler/sites/worker.h"
#include "scheduler/sites/x509.h"
#include "scheduler/state/sites/certificates.h"
#include "wire/utf8.h"

#define OUTPUT_BYTES_MAX (1u << 20)
#define BUNDLE_BYTES_MAX (4u << 20)
#define DETAIL_KEY       "\"detail\": \"" /* of an ACME error, as uacme prints it */
#define HOOK_FAILED      "the DNS hook failed: "

typedef Conclave__SiteWork__Issue Issue;

struct client {
    const Conclave__SiteWork__Order *order;
    struct arena *arena;
    struct scratch scratch; /* the working directory */
    char hook[32];
    struct buf output; /* of the last run */
    struct err err;
};

/* ---- files ---- */

/* The masters answer every HTTP challenge from the account's thumbprint, so that hook has nothing to do. */
static int hook_make(struct client *c) {
    const ProtobufCBinaryData *dns = &c->order->dns_hook;
    char script[640] = "#!/bin/sh\n[ \"$2\" = http-01 ]\n";
    int dns_fd = c->order->has_dns_hook ? memory_file_make(dns->data, dns->len, 0) : 0;
    if (c->order->has_dns_hook)
        (void)snprintf(script, sizeof script,
                       "#!/bin/sh\n[ \"$2\" = dns-01 ] || exit 1\n"
                       "[ \"$1\" = begin ] && verb=present || verb=cleanup\n"
                       "errors=$(/proc/self/fd/%d $verb \"_acme-challenge.$3.\" \"$5\" 2>&1 >/dev/null) && exit 0\n"
                       "line=$(printf 'status %%s\\n%%s' $? \"$errors\" | tail -n 1)\n"
                       "[ $verb = cleanup ] || printf '" HOOK_FAILED "%%s\\n' \"$line\" >&2\nexit 1\n",
                       dns_fd);
    int fd = dns_fd < 0 ? -1 : memory_file_make(script, strlen(script), 0);
    (void)snprintf(c->hook, sizeof c->hook, "/proc/self/fd/%d", fd);
    return fd < 0 ? err_sys(&c->err, errno, "cannot create the hook for " ACME_PROGRAM) : 0;
}

static int account_key_link(struct client *c) {
    char target[32];
    int fd = memory_file_make(c->order->account_key.data, c->order->account_key.len, 0);
    (void)snprintf(target, sizeof target, "/proc/self/fd/%d", fd);
    if (fd < 0 || mkdir("private", 0700) != 0 || symlink(target, "private/key.pem") != 0)
        return err_sys(&c->err, errno, "cannot pass the account key to " ACME_PROGRAM);
    return 0;
}

static bool line_write(const char *path, const char *line) {
    int fd = open(path, O_WRONLY | O_CLOEXEC);
    bool written = fd >= 0 && write(fd, line, strlen(line)) == (ssize_t)strlen(line);
    if (fd >= 0) (void)close(fd);
    return written;
}

static bool mounts_detach(void) {
    char users[40], groups[40];
    (void)snprintf(users, sizeof users, "%u %u 1", geteuid(), geteuid());
    (void)snprintf(groups, sizeof groups, "%u %u 1", getegid(), getegid());
    if (unshare(CLONE_NEWNS) != 0 &&
        (unshare(CLONE_NEWUSER | CLONE_NEWNS) != 0 || !line_write("/proc/self/setgroups", "deny") ||
         !line_write("/proc/self/uid_map", users) || !line_write("/proc/self/gid_map", groups)))
        return false;
    return mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL) == 0;
}

/* uacme 1.7.4 has no setting for a CA, so the host's bundle is replaced in a private mount namespace. Where that is not
 * permitted, the CA must be in the host's bundle. The bundle stays in the file, because a DNS hook needs it. */
static int ca_trust(struct client *c) {
    const char *bundle = curl_version_info(CURLVERSION_NOW)->cainfo;
    char *text = arena_alloc(c->arena, BUNDLE_BYTES_MAX + CERTIFICATE_VALUE_BYTES_MAX + 2), path[PATH_MAX + 8];
    CHECK(text);
    if (!bundle || whole_file_read(bundle, text, BUNDLE_BYTES_MAX, NULL)) *text = '\0';
    (void)snprintf(text + strlen(text), CERTIFICATE_VALUE_BYTES_MAX + 2, "\n%s", c->order->ca);
    (void)snprintf(path, sizeof path, "%s/ca.pem", c->scratch.path);
    if (whole_file_write(path, 0600, text, &c->err)) return c->err.code;
    CHECK(setenv("UACME_CAINFO", path, true) == 0);
    if (bundle && mounts_detach()) (void)mount(path, bundle, NULL, MS_BIND, NULL);
    return 0;
}

static int files_make(struct client *c, const char *key) {
    const char *request = key ? x509_request_make(key, c->order->name, c->arena) : NULL;
    if (!request) return err_set(&c->err, ERR_IO, "cannot create a certificate signing request");
    if (chdir(c->scratch.path) != 0) return err_sys(&c->err, errno, "cannot enter %.100s", c->scratch.path);
    int rc = whole_file_write("./site.csr", 0600, request, &c->err);
    if (rc == 0) rc = account_key_link(c);
    if (rc == 0) rc = hook_make(c);
    return rc || !*c->order->ca ? rc : ca_trust(c);
}

/* ---- uacme ---- */

static void on_errors(void *ctx, const char *data, size_t len) {
    (void)buf_append(&((struct client *)ctx)->output, data, len);
}

static bool on_tick(void *ctx, uint64_t bytes_read) {
    (void)ctx, (void)bytes_read;
    return true; /* The master enforces the deadline. */
}

/* Returns ERR_INVALID if uacme has run and failed. `operand` may be NULL. */
static int uacme_run(struct client *c, const char *action, const char *operand) {
    const char *argv[] = {
        ACME_PROGRAM, "--verbose",      "--yes",  "--never-create", "--force", "--no-ocsp", "--confdir", ".",
        "--acme-url", c->order->server, "--hook", c->hook,          "--",      action,      operand,     NULL};
    const struct subprocess process = {.argv = (char *const *)argv,
                                       .env = environ,
                                       .directory = c->scratch.path,
                                       .on_stderr = on_errors,
                                       .on_tick = on_tick,
                                       .ctx = c};
    int status = 0;
    buf_clear(&c->output);
    int rc = subprocess_run(&process, &status, &c->err);
    if (c->output.failed) c->output.len = c->output.len ? c->output.len - 1 : 0;
    c->output.failed = false;
    CHECK(buf_append_byte(&c->output, '\0') == 0);
    if (rc == ERR_NOT_FOUND) return err_set(&c->err, rc, ACME_PROGRAM " is not installed on the leader");
    return rc ? rc : status ? ERR_INVALID : 0;
}

static const char *output_of(const struct client *c) {
    return (const char *)c->output.data;
}

static const char *last_of(const char *text, const char *word) {
    const char *last = NULL;
    for (const char *at = text; (at = strstr(at, word)); at++)
        last = at;
    return last;
}

/* The account is registered when the authority does not know it, so a change of the authority needs no other step. */
static int certificate_fetch(struct client *c) {
    int rc = uacme_run(c, "issue", "site.csr");
    if (rc != ERR_INVALID || !strstr(output_of(c), "no account associated with")) return rc;
    rc = uacme_run(c, "new", *c->order->email ? c->order->email : NULL);
    /* uacme also fails if a concurrent order has registered the account, but then without an error of the server. */
    const char *creation = last_of(output_of(c), "creating new account");
    if (rc && (rc != ERR_INVALID || (creation && strstr(creation, DETAIL_KEY)))) return rc;
    return uacme_run(c, "issue", "site.csr");
}

/* ---- results ---- */

static void failure_set(Issue *issue, Conclave__SiteWork__Issue__Failure failure, const char *prefix, const char *line,
                        struct arena *arena) {
    char text[CERTIFICATE_TEXT_MAX + 1];
    size_t len = strcspn(line, "\n");
    while (len && strchr("\", ", line[len - 1]))
        len--;
    (void)snprintf(text, sizeof text, "%s%.*s", prefix, (int)(len < sizeof text ? len : sizeof text), line);
    text_plain(utf8_repair(text));
    issue->has_failure = true;
    issue->failure = failure;
    issue->error = arena_strndup(arena, text, strlen(text));
}

void acme_client_explain(const char *output, struct arena *arena, Issue *ret) {
    const char *hook = last_of(output, HOOK_FAILED), *detail = last_of(output, DETAIL_KEY);
    const char *transfer = last_of(output, "curl_post: POST "), *line = last_of(output, "\n" ACME_PROGRAM ": ");
    if (!transfer) transfer = last_of(output, "curl_get: GET ");
    const char *reason = transfer ? strstr(transfer, "failed: ") : NULL;
    const bool has_ordered = strstr(output, "creating new order") && !strstr(output, "error:serverInternal");
    if (hook)
        failure_set(ret, ACME_FAILURE(REJECTED), "", hook, arena);
    else if (detail)
        failure_set(ret, has_ordered ? ACME_FAILURE(REJECTED) : ACME_FAILURE(UNAVAILABLE),
                    "the certificate authority reports: ", detail + strlen(DETAIL_KEY), arena);
    else if (reason)
        failure_set(ret, ACME_FAILURE(UNAVAILABLE),
                    "cannot reach the certificate authority: ", reason + strlen("failed: "), arena);
    else
        failure_set(ret, has_ordered ? ACME_FAILURE(REJECTED) : ACME_FAILURE(UNAVAILABLE), "", line ? line + 1 : output,
                    arena);
}

Issue *acme_client_order(const Conclave__SiteWork__Order *order, struct arena *arena) {
    struct client c = {.order = order, .arena = arena};
    Issue *issue = ARENA_MESSAGE(arena, Issue, CONCLAVE__SITE_WORK__ISSUE__INIT);
    char *key = x509_key_generate(arena), *chain = arena_alloc(arena, CERTIFICATE_VALUE_BYTES_MAX);
    CHECK(issue && chain);
    buf_init(&c.output, OUTPUT_BYTES_MAX);
    /* A full disk must not stop renewals. */
    if (access("/dev/shm", W_OK) == 0) CHECK(setenv("TMPDIR", "/dev/shm", true) == 0);
    int rc = scratch_create(&c.scratch, NULL, &c.err);
    if (rc == 0) {
        rc = files_make(&c, key);
        if (rc == 0) rc = certificate_fetch(&c);
        if (rc == 0) rc = whole_file_read("site-cert.pem", chain, CERTIFICATE_VALUE_BYTES_MAX, &c.err);
        scratch_remove(&c.scratch);
    }
    if (rc == 0) {
        issue->chain = chain;
        issue->key = key;
    } else if (c.err.code) {
        failure_set(issue, ACME_FAILURE(UNAVAILABLE), "", c.err.text, arena);
    } else {
        acme_client_explain(output_of(&c), arena, issue);
    }
    buf_done(&c.output);
    return issue;
}

bool acme_client_is_installed(void) {
    const char *path = getenv("PATH");
    for (const char *at = path ? path : "/bin:/usr/bin"; *at; at += *at == ':') {
        char file[PATH_MAX];
        const int len = (int)strcspn(at, ":");
        (void)snprintf(file, sizeof file, "%.*s/" ACME_PROGRAM, len, at);
        if (access(file, X_OK) == 0) return true;
        at += len;
    }
    return false;
}
