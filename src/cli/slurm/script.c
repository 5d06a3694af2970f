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
#include "cli/slurm/packed.h"
#include "cli/slurm/srun_options.h"
#include "cli/term/plain.h"
#include "wire/utf8.h"

#define HEAD_BYTES (1u << 17) /* of a file, in which #SBATCH is looked for */
#define TEXT_BYTES (1u << 20)
#define PLAIN_MAX  22000 /* bytes of all flags and words; the rest of SPEC_PACKED_MAX is for what the masters add */
#define PACKED_MAX 23500 /* bytes of the wrapper, behind which hardly a variable would fit */

#define SHELL_TEXT(name, file)                                                                                         \
    __asm__(".pushsection .rodata\n.global " #name "\n" #name ":\n.incbin \"" SLURM_DIR "/" file                       \
            "\"\n.byte 0\n.popsection");                                                                               \
    extern const char name[]
SHELL_TEXT(slurm_wrapper_text, "wrapper.sh");
SHELL_TEXT(slurm_srun_text, "srun.sh");
SHELL_TEXT(slurm_small_srun_text, "srun_small.sh");
SHELL_TEXT(slurm_scontrol_text, "scontrol.sh");
SHELL_TEXT(slurm_common_text, "common.sh");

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
            return err_set(err, ERR_INVALID, "%u: a script has at most 16 KiB: move the rest to a file that it calls",
                           line);
        if (!utf8_text_valid((const uint8_t *)at, len))
            return err_set(err, ERR_INVALID, "%u: this is no UTF-8: save the script in that encoding", line);
        at = next;
    }
    return 0;
}

/* Comments and indentation would be sent with every task. */
static void shell_add(struct buf *to, const char *text) {
    while (*(text += strspn(text, " \n"))) {
        int len = (int)strcspn(text, "\n");
        if (*text != '#') (void)buf_printf(to, "%.*s\n", len, text);
        text += len;
    }
}

/* Moves the value into an assignment of the shell. */
static void assignment_add(struct buf *to, const char *name, struct buf *value) {
    (void)buf_printf(to, "%s='", name);
    for (size_t i = 0; i < value->len; i++)
        (void)(value->data[i] == '\'' ? buf_printf(to, "'\\''") : buf_append_byte(to, value->data[i]));
    (void)buf_printf(to, "'\n");
    buf_clear(value);
}

enum srun_form { WITH_PACKED_SRUN, WITH_PLAIN_SRUN, WITH_SMALL_SRUN };

/* Makes the one text that the task gets. It writes the script, srun and scontrol. */
static int wrapper_make(const char *script, enum srun_form form, struct buf *ret, struct err *err) {
    struct buf part;
    int rc = 0;
    buf_clear(ret);
    buf_init(&part, TEXT_BYTES);
    (void)buf_printf(&part, "%s", script + strspn(script, " \t\n")); /* #! must be first */
    assignment_add(ret, "_script", &part);
    shell_add(&part, slurm_common_text);
    assignment_add(ret, "_common", &part);
    if (form == WITH_SMALL_SRUN) {
        shell_add(&part, slurm_small_srun_text);
    } else {
        (void)buf_printf(&part, "_options=\"");
        srun_options_print(&part);
        (void)buf_printf(&part, "\"\n");
        shell_add(&part, slurm_srun_text);
    }
    if (form == WITH_PACKED_SRUN)
        rc = slurm_shell_pack(&part, "echo 'srun needs base64 and gzip' | tee -a \"$_own/refused\" >&2", err);
    assignment_add(ret, "_srun", &part);
    shell_add(&part, slurm_scontrol_text);
    assignment_add(ret, "_scontrol", &part);
    shell_add(ret, slurm_wrapper_text);
    CHECK(!ret->failed && !part.failed);
    buf_done(&part);
    return rc;
}

static int whole_pack(const char *script, enum srun_form form, struct buf *ret, struct err *err) {
    (void)wrapper_make(script, form, ret, err);
    return slurm_shell_pack(ret, "echo 'conclave: a script of this size needs base64 and gzip' >&2", err);
}

/* Only srun is packed if that is enough, so that a script without it runs in an image without gzip. `others` are the
 * bytes of the command line. */
static int wrapper_add(struct buf *flags, const char *script, size_t others, struct err *err) {
    struct buf text;
    buf_init(&text, TEXT_BYTES);
    int rc = wrapper_make(script, WITH_PACKED_SRUN, &text, err);
    if (rc == 0 && others + flags->len + text.len > PLAIN_MAX) rc = whole_pack(script, WITH_PLAIN_SRUN, &text, err);
    if (rc == 0 && others + flags->len + text.len > PACKED_MAX) {
        rc = whole_pack(script, WITH_SMALL_SRUN, &text, err);
        if (strstr(script, "srun "))
            fprintf(stderr, "conclave: note: in a script of this size srun honours only -n: move its data to a file\n");
    }
    if (rc == 0 && text.len > PACKED_MAX)
        rc = err_set(err, ERR_INVALID, "the script is too large even when compressed: move its data to a file");
    (void)buf_printf(flags, "--env=SLURM_WRAP=%.*s%c", (int)text.len, (const char *)text.data, '\0');
    buf_done(&text);
    return rc;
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

static int flags_make(const char *path, const char *text, const struct slurm_given *given, size_t others,
                      struct buf *flags, struct err *err) {
    char directory[PATH_MAX], host[HOST_NAME_MAX + 1] = "";
    const char *slash = strrchr(path, '/');
    const struct slurm_caller caller = {slash ? slash + 1 : path, directory, *given, getenv};
    struct buf notes;
    struct err why;
    if (!getcwd(directory, sizeof directory))
        return err_set(err, ERR_INVALID,
                       "the current directory is gone, and the script would run in it: enter another");
    buf_init(&notes, TEXT_BYTES);
    bool wrong = script_check(text, &why) || slurm_job_flags(text, &caller, flags, &notes, &why);
    if (!wrong) notes_print(path, &notes);
    buf_done(&notes);
    if (wrong && *why.text == '0') return err_set(err, ERR_INVALID, "%s", why.text + 3);
    if (wrong) return err_set(err, ERR_INVALID, "%.60s:%s", caller.file, why.text);
    const mode_t mask = umask(0);
    (void)umask(mask);
    (void)buf_printf(flags, "--env=SLURM_UMASK=%04o%c", (unsigned)mask, '\0');
    (void)gethostname(host, sizeof host - 1);
    (void)buf_printf(flags, "--env=SLURM_SUBMIT_HOST=%s%c--set=x-stop-scope=all%c", host, '\0', '\0');
    (void)buf_printf(flags, "--env=SLURM_WRAP_COMMAND=%s%s%s%c", *path == '/' ? "" : directory, *path == '/' ? "" : "/",
                     path, '\0');
    if (wrapper_add(flags, text, others, err)) return ERR_INVALID;
    return flags->failed ? err_set(err, ERR_INVALID, "%.60s: its variables are too large: export fewer", caller.file)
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
        argv[argc++] = at;
    for (int i = 1; i < line->argc; i++) {
        for (size_t k = 0; i == first && k < sizeof shell / sizeof *shell; k++)
            argv[argc++] = (char *)shell[k];
        argv[argc++] = line->argv[i];
    }
    argv[argc] = NULL;
    *line = (struct slurm_command){.argc = argc, .argv = argv};
}

static size_t line_bytes(const struct slurm_command *line) {
    size_t sum = 0;
    for (int i = 0; i < line->argc; i++)
        sum += strlen(line->argv[i]) + 1;
    return sum;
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
        rc = flags_make(line->argv[first], (const char *)text.data, given, line_bytes(line), &flags, err);
        if (rc == 0) line_replace(line, first, &flags, slurm_export_needs_bash(given, &flags), arena);
        if (rc == 0) line->text = arena_strndup(arena, (const char *)text.data, text.len - 1);
    }
    buf_done(&text);
    buf_done(&flags);
    return rc;
}
