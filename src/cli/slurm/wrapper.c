/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/slurm/wrapper.h"

#include <stdio.h>

#include "base/check.h"
#include "cli/slurm/packed.h"
#include "cli/slurm/srun_options.h"
#include "services/spec/spec.h"

#define TEXT_BYTES   (1u << 20)
#define MASTER_BYTES 4 /* reserved for the field `confined`, which the leader may add */
#define ENV_FLAG     "--env="

#define SHELL_TEXT(name, file)                                                                                         \
    __asm__(".pushsection .rodata\n.global " #name "\n" #name ":\n.incbin \"" SLURM_DIR "/" file                       \
            "\"\n.byte 0\n.popsection");                                                                               \
    extern const char name[]
SHELL_TEXT(slurm_wrapper_text, "wrapper.sh");
SHELL_TEXT(slurm_srun_text, "srun.sh");
SHELL_TEXT(slurm_small_srun_text, "srun_small.sh");
SHELL_TEXT(slurm_span_text, "span.sh");
SHELL_TEXT(slurm_span_srun_text, "srun_span.sh");
SHELL_TEXT(slurm_scontrol_text, "scontrol.sh");
SHELL_TEXT(slurm_common_text, "common.sh");
SHELL_TEXT(slurm_minimal_wrapper_text, "wrapper_minimal.sh");

typedef Conclave__Services__Spec Spec;
typedef Conclave__Services__Pair Pair;

/* The first form that fits is used. Compressed parts need gzip both here and in the task. */
static const struct form {
    enum { FULL, SMALL_SRUN, MINIMAL } features;
    enum { PACK_NOTHING, PACK_SRUN, PACK_WRAPPER, PACK_ALL } packing; /* base64 enlarges an incompressible script */
    bool only_for_images;                                             /* which may have no gzip */
} forms[] = {
    {FULL, PACK_NOTHING, true},     {FULL, PACK_SRUN, false},      {FULL, PACK_ALL, false},
    {FULL, PACK_WRAPPER, false},    {SMALL_SRUN, PACK_ALL, false}, {SMALL_SRUN, PACK_WRAPPER, false},
    {MINIMAL, PACK_NOTHING, false}, {MINIMAL, PACK_ALL, false},
};

/* Version 0.2.0 did not set these, so a job that it accepted may have no space for them. */
static const char *const optional_names[SLURM_OPTIONAL_VARIABLES] = {"SLURM_JOB_PARTITION",
                                                                     "SLURM_JOB_ACCOUNT",
                                                                     "SLURM_JOB_QOS",
                                                                     "SLURM_CLUSTER_NAME",
                                                                     "SLURM_GPUS",
                                                                     "SLURM_GPUS_PER_NODE",
                                                                     "SLURM_GPUS_PER_TASK",
                                                                     "SLURM_WRAP_NODES",
                                                                     "SLURM_WRAP_IMPLIED",
                                                                     "SLURM_WRAP_LIMIT",
                                                                     "SLURM_WRAP_NO_REQUEUE",
                                                                     "SLURM_WRAP_SIGNAL",
                                                                     "SLURM_WRAP_SIGNAL_AFTER",
                                                                     "SLURM_WRAP_NAMED",
                                                                     "SLURM_WRAP_COMMAND"};

bool slurm_optional_take(struct slurm_script *script, char *flag) {
    if (strncmp(flag, ENV_FLAG, strlen(ENV_FLAG)) != 0) return false;
    char *entry = flag + strlen(ENV_FLAG);
    for (size_t i = 0; i < SLURM_OPTIONAL_VARIABLES; i++) {
        size_t len = strlen(optional_names[i]);
        if (strncmp(entry, optional_names[i], len) != 0 || entry[len] != '=') continue;
        conclave__services__pair__init(&script->optional[i]);
        script->optional[i].key = (char *)optional_names[i];
        script->optional[i].value = entry + len + 1;
        return true;
    }
    return false;
}

/* ---- the shell code ---- */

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

static bool srun_add(struct buf *to, const struct form *form, bool multi_node) {
    if (multi_node) {
        shell_add(to, slurm_span_srun_text);
        return true;
    }
    if (form->features != FULL) {
        if (form->features == SMALL_SRUN) shell_add(to, "PATH=$_path"); /* common.sh has changed it */
        shell_add(to, slurm_small_srun_text);
        return true;
    }
    (void)buf_printf(to, "_options=\"");
    srun_options_print(to);
    (void)buf_printf(to, "\"\n");
    shell_add(to, slurm_srun_text);
    return form->packing != PACK_SRUN ||
           slurm_shell_pack(to, "echo 'srun needs base64 and gzip' | tee -a \"$_own/refused\" >&2");
}

/* Returns the value of SLURM_WRAP, or NULL if gzip failed. Only with PACK_ALL does it contain the script. */
static const char *code_make(const char *script, const struct form *form, bool multi_node, struct arena *arena) {
    struct buf code, part;
    buf_init(&code, TEXT_BYTES);
    buf_init(&part, TEXT_BYTES);
    if (form->packing == PACK_ALL) {
        (void)buf_append_str(&part, script);
        assignment_add(&code, "_script", &part);
    } else {
        shell_add(&code, "_script=$SLURM_WRAP_SCRIPT\nunset SLURM_WRAP_SCRIPT");
    }
    if (form->features != MINIMAL) {
        shell_add(&part, slurm_common_text);
        assignment_add(&code, "_common", &part);
        if (multi_node) shell_add(&part, slurm_span_text);
        assignment_add(&code, "_span", &part);
    }
    bool made = srun_add(&part, form, multi_node);
    assignment_add(&code, "_srun", &part);
    if (form->features != MINIMAL) {
        shell_add(&part, slurm_scontrol_text);
        assignment_add(&code, "_scontrol", &part);
    }
    shell_add(&code, form->features == MINIMAL ? slurm_minimal_wrapper_text : slurm_wrapper_text);
    if (form->packing == PACK_WRAPPER || form->packing == PACK_ALL)
        made = slurm_shell_pack(&code, "echo 'conclave: this script needs base64 and gzip' >&2");
    const char *ret = arena_strndup(arena, (const char *)code.data, code.len);
    CHECK(ret && !code.failed && !part.failed);
    buf_done(&code);
    buf_done(&part);
    return made ? ret : NULL;
}

/* ---- the specification ---- */

/* Returns false and changes nothing if the masters would reject the result. A variable that the user has set wins. */
static bool variable_add(Spec *spec, const char *name, const char *value, struct arena *arena) {
    Pair **all = arena_alloc(arena, (spec->n_environment + 1) * sizeof *all);
    Pair *pair = ARENA_MESSAGE(arena, Pair, CONCLAVE__SERVICES__PAIR__INIT);
    Spec trial = *spec;
    struct err ignored;
    CHECK(all && pair);
    for (size_t i = 0; i < spec->n_environment; i++) {
        if (!strcmp(spec->environment[i]->key, name)) return true;
        all[i] = spec->environment[i];
    }
    pair->key = (char *)name;
    pair->value = (char *)value;
    all[trial.n_environment++] = pair;
    trial.environment = all;
    if (compose_finish(&(struct compose_service){.spec = &trial}, arena, &ignored) ||
        conclave__services__spec__get_packed_size(&trial) + MASTER_BYTES > SPEC_PACKED_MAX)
        return false;
    spec->environment = all;
    spec->n_environment++;
    return true;
}

static bool optional_add(Spec *spec, const struct slurm_script *script, struct arena *arena) {
    bool complete = true;
    for (const Pair *pair = script->optional; pair < script->optional + SLURM_OPTIONAL_VARIABLES; pair++)
        if (pair->key && !variable_add(spec, pair->key, pair->value, arena)) complete = false;
    return complete;
}

static void losses_report(const struct form *form, const char *script, bool gzip_failed) {
    if (form->features == SMALL_SRUN && strstr(script, "srun "))
        fputs("conclave: note: the script is too large for srun options other than -n; to enable them, move inline "
              "data to a separate file\n",
              stderr);
    if (form->features == MINIMAL)
        fprintf(stderr,
                "conclave: note: --signal, scontrol and all srun options except -n are unavailable in this job because "
                "%s\n",
                gzip_failed ? "gzip could not be run: install gzip"
                            : "the script and its environment are too large: move data to a file");
}

int slurm_wrapper_add(Spec *spec, const struct slurm_script *script, struct arena *arena, struct err *err) {
    const char *text = script->text + strspn(script->text, " \t\n"); /* #! must be first */
    bool gzip_failed = false;
    for (const struct form *form = forms; form < forms + sizeof forms / sizeof *forms; form++) {
        if (form->only_for_images && !spec->image) continue;
        if (script->multi_node && form->features != FULL) break;
        Spec trial = *spec;
        const char *code = code_make(text, form, script->multi_node, arena);
        gzip_failed |= !code;
        if (!code || !variable_add(&trial, "SLURM_WRAP", code, arena)) continue;
        if (form->packing != PACK_ALL && !variable_add(&trial, "SLURM_WRAP_SCRIPT", text, arena)) continue;
        bool complete = optional_add(&trial, script, arena);
        if (!complete && form->features != MINIMAL) continue;
        if (!complete)
            fputs("conclave: note: some environment variables, such as SLURM_JOB_PARTITION, may be unset because of "
                  "the job size limit\n",
                  stderr);
        losses_report(form, text, gzip_failed);
        *spec = trial;
        return 0;
    }
    if (gzip_failed)
        return err_set(err, ERR_INVALID, "the script must be compressed, but gzip could not be run: install gzip");
    if (script->multi_node)
        return err_set(err, ERR_INVALID,
                       "the script, its variables and its arguments are too large for a multi-node job: move part of "
                       "the script to a separate file");
    return err_set(err, ERR_INVALID,
                   "the script, its variables and its arguments are too large; the limit is about 20 KB and 230 "
                   "variables: move data to a file, or pass variables with --export");
}
