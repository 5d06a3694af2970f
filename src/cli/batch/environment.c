/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/batch/environment.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

#include "base/check.h"
#include "base/hex.h"
#include "base/rng.h"
#include "cli/client/options.h"
#include "cli/slurm/export.h"
#include "cli/slurm/job.h"
#include "cli/slurm/unmet.h"
#include "cli/term/plain.h"
#include "wire/secrets/environment.h"

#define NOTES_BYTES 65536

bool environment_has_functions(void) {
    for (char **at = environ; *at; at++)
        if (slurm_export_is_function(*at)) return true;
    return false;
}

static void notes_print(struct buf *notes) {
    if (buf_append_byte(notes, '\0')) return;
    for (char *rest = (char *)notes->data, *line; (line = strsep(&rest, "\n")) && *line;) {
        text_plain(line);
        fprintf(stderr, "conclave: note: %s\n", line);
    }
}

int environment_export(struct compose_batch *batch, const char *list, struct arena *arena, struct err *err) {
    const Conclave__Services__Spec *spec = batch->terms.spec;
    bool abroad = spec->image || (spec->user && strcmp(spec->user, options_user()) != 0);
    struct buf made, notes;
    buf_init(&made, ENVIRONMENT_BYTES_MAX);
    buf_init(&notes, NOTES_BYTES);
    int rc = slurm_export_collect(list, environ, abroad, &made, &notes, err);
    if (rc == 0) notes_print(&notes);
    if (rc == 0 && made.len) {
        batch->environment = (ProtobufCBinaryData){made.len, arena_alloc(arena, made.len)};
        CHECK(batch->environment.data);
        memcpy(batch->environment.data, made.data, made.len);
    }
    buf_done(&made);
    buf_done(&notes);
    return rc;
}

void environment_key_add(struct compose_batch *batch, struct arena *arena) {
    ProtobufCBinaryData *all = &batch->environment;
    uint8_t key[2][16];
    char halves[2][33], entry[sizeof SLURM_KEY_VARIABLE + sizeof halves];
    random_bytes(key, sizeof key);
    hex16_text(key[0], halves[0]);
    hex16_text(key[1], halves[1]);
    const size_t len = (size_t)snprintf(entry, sizeof entry, SLURM_KEY_VARIABLE "=%s%s", halves[0], halves[1]) + 1;
    uint8_t *data = arena_alloc(arena, all->len + len);
    CHECK(data);
    if (all->len) memcpy(data, all->data, all->len);
    memcpy(data + all->len, entry, len);
    *all = (ProtobufCBinaryData){all->len + len, data};
}

static bool batch_gets(const void *ctx, const char *name) {
    const struct compose_batch *batch = ctx;
    const Conclave__Services__Spec *spec = batch->terms.spec;
    const char *entries = (const char *)batch->environment.data;
    size_t len = strlen(name);
    for (size_t at = 0; at < batch->environment.len; at += strlen(entries + at) + 1)
        if (!strncmp(entries + at, name, len) && entries[at + len] == '=') return true;
    for (size_t i = 0; i < spec->n_secrets; i++)
        if (spec->secrets[i]->variable && !strcmp(spec->secrets[i]->variable, name)) return true;
    for (size_t i = 0; i < spec->n_environment; i++)
        if (!strcmp(spec->environment[i]->key, name)) return true;
    return false;
}

void environment_unmet_report(const struct compose_batch *batch, const char *script, const char *list) {
    const struct unmet_sources sources = {getenv, batch_gets, batch, batch->terms.spec->image != NULL};
    bool all = list && !strncasecmp(list, "ALL", 3) && (!list[3] || list[3] == ',');
    struct buf names;
    buf_init(&names, NOTES_BYTES);
    bool seen_whole = slurm_unmet_find(script, &sources, &names);
    if (names.len && buf_append_byte(&names, '\0') == 0) {
        text_plain((char *)names.data);
        fprintf(stderr, "conclave: note: the script uses %s, which will not be available in the job; %s\n",
                (const char *)names.data,
                all ? "export the required variables and functions before submitting; functions are passed only to "
                      "#!/bin/bash scripts"
                    : "use --export=ALL to pass your environment, including shell functions");
    } else if (!seen_whole && !list && !sources.image) {
        fputs("conclave: note: the script inherits only the search paths from your environment; use --export=ALL to "
              "pass all environment variables\n",
              stderr);
    }
    buf_done(&names);
}
