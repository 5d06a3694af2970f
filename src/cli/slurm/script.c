/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/slurm/script.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"
#include "base/saved_text.h"
#include "cli/slurm/directives.h"
#include "cli/slurm/export.h"
#include "cli/term/plain.h"
#include "wire/utf8.h"

#define HEAD_BYTES (1u << 17) /* of a file, in which #SBATCH is looked for */
#define TEXT_BYTES (1u << 20)

/* False: it is no script for Slurm, and so a command as any other. */
static bool script_read(const char *path, struct buf *ret) {
    struct stat about;
    struct err ignored;
    FILE *file = stat(path, &about) == 0 && S_ISREG(about.st_mode) ? fopen(path, "re") : NULL;
    if (!file) return false;
    uint8_t *scratch = buf_reserve(ret, HEAD_BYTES);
    CHECK(scratch);
    ret->len = fread(scratch, 1, HEAD_BYTES, file);
    bool failed = ferror(file);
    (void)fclose(file);
    if (failed || saved_text_clean(ret, &ignored) || buf_append_byte(ret, '\0')) return false;
    return directives_present((const char *)ret->data, ret->len);
}

static int script_check(const char *text, struct err *err) {
    unsigned line = 1;
    for (const char *at = text; *at; line++) {
        size_t len = strcspn(at, "\n");
        const char *next = at + len + (at[len] != '\0');
        if (next - text > SLURM_SCRIPT_MAX)
            return err_set(
                err, ERR_INVALID,
                "%u: the script exceeds the 16 KiB limit: move part of it to a separate file and call that file", line);
        if (!utf8_text_valid((const uint8_t *)at, len))
            return err_set(err, ERR_INVALID, "%u: invalid UTF-8: save the script with UTF-8 encoding", line);
        at = next;
    }
    return 0;
}

static void notes_print(const char *path, const struct buf *notes) {
    for (size_t at = 0; at < notes->len;) {
        char *note = (char *)notes->data + at, *end = memchr(note, '\n', notes->len - at);
        if (!end) return;
        *end = '\0';
        text_plain(note);
        if (*note == '0') /* an option on the command line of sbatch */
            fprintf(stderr, "conclave: note:%s\n", note + 2);
        else
            fprintf(stderr, "conclave: note: %s:%s\n", path, note);
        at += (size_t)(end - note) + 1;
    }
}

static bool is_multi_node(const struct buf *flags) {
    static const char mark[] = "\0--env=" SLURM_SPAN_VARIABLE "=";
    return flags->len && memmem(flags->data, flags->len, mark, sizeof mark - 1);
}

/* The members prefer the submitter's own program as their step daemon, if they have it at the same path. */
static void program_flag_add(struct buf *flags) {
    char path[PATH_MAX];
    const ssize_t len = readlink("/proc/self/exe", path, sizeof path);
    (void)buf_printf(flags, "--env=SLURM_WRAP_PROGRAM=%.*s%c", len > 0 ? (int)len : 1, len > 0 ? path : "/", '\0');
}

static int flags_make(const char *path, const char *text, const struct slurm_given *given, struct buf *flags,
                      struct err *err) {
    char directory[PATH_MAX], host[HOST_NAME_MAX + 1] = "";
    const char *slash = strrchr(path, '/');
    const struct slurm_caller caller = {slash ? slash + 1 : path, directory, *given, getenv};
    struct buf notes;
    struct err why;
    if (!getcwd(directory, sizeof directory))
        return err_set(
            err, ERR_INVALID,
            "cannot run the script because the current directory no longer exists: change to another directory");
    buf_init(&notes, TEXT_BYTES);
    bool wrong = script_check(text, &why) || slurm_job_flags(text, &caller, flags, &notes, &why);
    if (!wrong) notes_print(path, &notes);
    buf_done(&notes);
    if (wrong && *why.text == '0') return err_set(err, ERR_INVALID, "%s", why.text + 3);
    if (wrong) return err_set(err, ERR_INVALID, "%.60s:%s", caller.file, why.text);
    if (is_multi_node(flags)) program_flag_add(flags);
    const mode_t mask = umask(0);
    (void)umask(mask);
    (void)buf_printf(flags, "--env=SLURM_UMASK=%04o%c", (unsigned)mask, '\0');
    (void)gethostname(host, sizeof host - 1);
    (void)buf_printf(flags, "--env=SLURM_SUBMIT_HOST=%s%c--set=x-stop-scope=all%c", host, '\0', '\0');
    (void)buf_printf(flags, "--env=SLURM_WRAP_COMMAND=%s%s%s%c", *path == '/' ? "" : directory, *path == '/' ? "" : "/",
                     path, '\0');
    return flags->failed
               ? err_set(err, ERR_INVALID, "%.60s: the environment is too large: export fewer variables", caller.file)
               : 0;
}

/* The script's path stays as $0 of the shell, so that lists show it. */
static void line_replace(struct slurm_command *line, int first, const struct buf *flags, bool bash,
                         struct arena *arena) {
    /* With -p, bash passes functions on without defining them, and does not read the file that BASH_ENV names. */
    const char *const shell[] = {bash ? "/bin/bash" : "/bin/sh", bash ? "-pc" : "-c", "eval \"$SLURM_WRAP\""};
    size_t most = (size_t)line->argc + sizeof shell / sizeof *shell + 1;
    for (size_t at = 0; at < flags->len; at++)
        most += flags->data[at] == '\0';
    char **argv = arena_alloc(arena, most * sizeof *argv), *texts = arena_alloc(arena, flags->len);
    int argc = 0;
    CHECK(argv && texts);
    memcpy(texts, flags->data, flags->len);
    argv[argc++] = line->argv[0];
    for (char *at = texts; at < texts + flags->len; at += strlen(at) + 1)
        if (!slurm_optional_take(&line->script, at)) argv[argc++] = at;
    for (int i = 1; i < line->argc; i++) {
        for (size_t k = 0; i == first && k < sizeof shell / sizeof *shell; k++)
            argv[argc++] = (char *)shell[k];
        argv[argc++] = line->argv[i];
    }
    argv[argc] = NULL;
    line->argc = argc;
    line->argv = argv;
}

bool slurm_is_script(const char *path) {
    struct buf text;
    buf_init(&text, TEXT_BYTES);
    bool is = script_read(path, &text);
    buf_done(&text);
    return is;
}

int slurm_command_rewrite(struct slurm_command *line, int first, const struct slurm_given *given, struct arena *arena,
                          struct err *err) {
    struct buf text, flags;
    int rc = 0;
    buf_init(&text, TEXT_BYTES);
    buf_init(&flags, TEXT_BYTES);
    if (given->submission) (void)buf_append(&text, given->submission->text, strlen(given->submission->text) + 1);
    if (first < line->argc && (given->submission || script_read(line->argv[first], &text))) {
        rc = flags_make(line->argv[first], (const char *)text.data, given, &flags, err);
        if (rc == 0) line_replace(line, first, &flags, slurm_export_needs_bash(given, &flags), arena);
        line->script.multi_node = is_multi_node(&flags);
        if (rc == 0) line->script.text = arena_strndup(arena, (const char *)text.data, text.len - 1);
    }
    buf_done(&text);
    buf_done(&flags);
    return rc;
}
