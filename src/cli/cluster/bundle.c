/* SPDX-License-Identifier: Apache-2.0
 * conclave bundle writes an archive for whoever helps to find a fault.
 *
 * It takes only what is listed here, instead of searching everything for what looks secret. Commands, environments,
 * labels and the output of tasks are never asked for. Texts that may quote them are left out. */
#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/client/api.h"
#include "cli/cluster/doctor.h"
#include "cli/term/print.h"
#include "cli/term/program.h"
#include "wire/json.h"

#define BUNDLE_NAME "conclave-bundle"
#define ANSWER_MS   10000

struct bundle {
    int dir;            /* where the files are collected */
    struct buf missing; /* a line for each file that could not be had */
    unsigned files;
    int write_errno; /* of the first write that failed */
};

static int file_open(struct bundle *b, const char *name) {
    int fd = openat(b->dir, name, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (fd < 0 && !b->write_errno) b->write_errno = errno;
    b->files++;
    return fd;
}

static void file_add(struct bundle *b, const char *name, const void *data, size_t len) {
    int fd = file_open(b, name);
    if (fd < 0) return;
    ssize_t written = len ? write(fd, data, len) : 0;
    if (written != (ssize_t)len && !b->write_errno) b->write_errno = written < 0 ? errno : ENOSPC;
    (void)close(fd);
}

static void message_add(struct bundle *b, const char *name, const ProtobufCMessage *message) {
    struct buf json;
    buf_init(&json, CLIENT_ANSWER_MAX);
    (void)json_print(message, 0, &json);
    file_add(b, name, json.data, json.len);
    buf_done(&json);
}

/* Empties every string that stands behind `key`, which is written as "\"name\":\"". */
static void strings_empty(struct buf *json, const char *key) {
    size_t kept = 0, key_len = strlen(key);
    for (size_t at = 0; at < json->len;) {
        json->data[kept++] = json->data[at++];
        if (kept < key_len || memcmp(json->data + kept - key_len, key, key_len) != 0) continue;
        while (at < json->len && json->data[at] != '"')
            at += json->data[at] == '\\' ? 2 : 1;
    }
    json->len = kept;
}

static void lists_add(struct bundle *b, const char *master) {
    const struct request how = {.timeout_ms = ANSWER_MS};
    const struct request metrics = {.method = "GET", .path = "/metrics/services", .timeout_ms = ANSWER_MS};
    const struct {
        const char *file;
        const struct api_call *call; /* NULL for the metrics */
        const char *emptied[2];
    } lists[] = {
        {"config.json", API(get_config, NULL), {NULL}},
        {"agents.json", API(list_agents, NULL, .limit = 100000), {NULL}},
        {"frameworks.json", API(list_frameworks, NULL), {NULL}},
        {"tasks.json", API(list_tasks, NULL, .limit = 10000), {"\"message\":\"", "\"name\":\""}},
        {"services.metrics", NULL, {NULL}},
        {"events.jsonl", API(stream_events, NULL, .follow = false, .has_follow = true, .last = 10000), {"\"text\":\""}},
    };
    for (size_t i = 0; i < sizeof lists / sizeof *lists; i++) {
        struct answer answer;
        int rc =
            lists[i].call ? api_send(master, lists[i].call, &how, &answer) : client_request(master, &metrics, &answer);
        if (rc == 0 && answer.status == 200) {
            for (size_t k = 0; k < 2 && lists[i].emptied[k]; k++)
                strings_empty(&answer.body, lists[i].emptied[k]);
            file_add(b, lists[i].file, answer.body.data, answer.body.len);
        } else if (answer.status) {
            (void)buf_printf(&b->missing, "%s: %s responded with status %d\n", lists[i].file, master, answer.status);
        } else {
            (void)buf_printf(&b->missing, "%s: %s\n", lists[i].file, answer.err.text);
        }
        answer_done(&answer);
    }
}

static void node_add(struct bundle *b, const struct surveyed *node) {
    char stem[sizeof node->name + HOST_PORT_MAX], name[sizeof stem + 16];
    if (!node->metrics) {
        (void)buf_printf(&b->missing, "%s: %s\n", node->name, node->why);
        return;
    }
    (void)snprintf(stem, sizeof stem, "%s-%.100s", node->name, node->http);
    for (char *c = stem; *c; c++) /* agents choose their names */
        if (!isalnum((unsigned char)*c) && *c != '.') *c = '-';
    (void)snprintf(name, sizeof name, "%s.metrics", stem);
    file_add(b, name, node->metrics, strlen(node->metrics));
    (void)snprintf(name, sizeof name, "%s.json", stem);
    if (node->status) message_add(b, name, &node->status->base);
}

static void cluster_add(struct bundle *b, const struct survey *s) {
    struct findings found;
    const char *source = NULL; /* the leader, or else any master that answers */
    findings_make(doctor_checks, s, OUTPUT_TABLE, &found);
    file_add(b, "doctor.log", found.text.data, found.text.len);
    buf_done(&found.text);
    message_add(b, "status.json", &s->status->base);
    for (size_t i = 0; i < s->count; i++) {
        const struct surveyed *node = &s->nodes[i];
        node_add(b, node);
        if (node->status && (!source || !strcmp(node->member->state, "leader"))) source = node->http;
    }
    if (source) lists_add(b, source);
}

static void journal_add(struct bundle *b) {
    static const char *const words[] = {"journalctl", "--unit=conclave-master",     "--lines=20000",
                                        "--quiet",    "--output=short-iso-precise", "--no-pager",
                                        NULL};
    (void)buf_append_str(&b->missing,
                         "the agent's log, which may contain commands: see journalctl -u conclave-agent\n");
    int fd = file_open(b, "master.log");
    if (fd < 0) return;
    if (!program_run(words, fd) || lseek(fd, 0, SEEK_END) <= 0)
        (void)buf_append_str(&b->missing,
                             "master.log: this user cannot see any conclave-master journal entries on this host\n");
    (void)close(fd);
}

/* A cluster that does not answer is no error, because that is when a bundle is needed most. */
static void collect(struct bundle *b, const struct options *o) {
    struct survey survey;
    struct err err = {0};
    if (survey_take(o, SURVEY_AGENTS_MAX, &survey, &err) == 0)
        cluster_add(b, &survey);
    else
        (void)buf_printf(&b->missing, "all cluster information: %s\n", err.text);
    survey_done(&survey);
    journal_add(b);
    file_add(b, "missing.log", b->missing.data, b->missing.len);
}

static int archive_write(struct bundle *b, const struct options *o, const char *file, int output, struct err *err) {
    char scratch[PATH_MAX], inner[sizeof scratch + sizeof BUNDLE_NAME + 1];
    (void)snprintf(scratch, sizeof scratch, "%s%s.XXXXXX", file[0] == '/' ? "" : "./", file);
    if (!mkdtemp(scratch))
        return err_set(err, ERR_IO, "cannot create a temporary directory in the parent directory of %s: %s", file,
                       strerror(errno));
    (void)snprintf(inner, sizeof inner, "%s/" BUNDLE_NAME, scratch);
    b->dir = mkdir(inner, 0700) == 0 ? open(inner, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
    if (b->dir < 0) {
        b->write_errno = errno;
    } else {
        collect(b, o);
        (void)close(b->dir);
    }
    int rc = b->write_errno ? err_set(err, ERR_IO, "cannot write temporary files in the parent directory of %s: %s",
                                      file, strerror(b->write_errno))
                            : 0;
    if (rc == 0 && !program_run((const char *const[]){"tar", "-czf", "-", "-C", scratch, BUNDLE_NAME, NULL}, output))
        rc = err_set(err, ERR_IO,
                     "failed to create archive %s: check the disk, and make sure tar and gzip are installed", file);
    (void)program_run((const char *const[]){"rm", "-r", scratch, NULL}, STDERR_FILENO);
    return rc;
}

static void result_print(struct bundle *b, const struct options *o, const char *file) {
    Conclave__Tools__Bundle result = CONCLAVE__TOOLS__BUNDLE__INIT;
    result.file = (char *)file;
    result.files = b->files;
    result.missing = buf_append_byte(&b->missing, '\0') == 0 ? (char *)b->missing.data : NULL;
    if (o->output != OUTPUT_TABLE) {
        print_row(&result.base);
        return;
    }
    printf("%s has %u files.\nThe files contain host, user, service and task names, but no commands, environment "
           "variables or secrets.\n",
           file, b->files);
    for (char *line; (line = strsep(&result.missing, "\n")) != NULL && line[0];)
        print_line_end((size_t)printf("missing: "), line);
}

CLI_COMMAND("bundle", NULL, bundle_main, "[FILE]",
            .help = "create a diagnostic archive for bug reports, excluding secrets",
            .about = "FILE defaults to conclave-bundle.tar.gz and must not already exist.", .like = "debug sosreport");
int bundle_main(int argc, char **argv) {
    struct options o = {0};
    const struct flag table[] = {OPTION_FLAGS(o), {0}};
    struct bundle bundle = {0};
    struct err err = {0};
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    const char *file = rest < argc ? argv[rest] : BUNDLE_NAME ".tar.gz";
    int output = open(file, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (output < 0) {
        (void)err_set(&err, ERR_IO, "cannot create %s: %s; specify a different file", file, strerror(errno));
        return fail(&err);
    }
    buf_init(&bundle.missing, 1u << 20);
    int rc = archive_write(&bundle, &o, file, output, &err);
    (void)close(output);
    if (rc == 0)
        result_print(&bundle, &o, file);
    else
        (void)unlink(file);
    buf_done(&bundle.missing);
    return rc ? fail(&err) : 0;
}
