/* SPDX-License-Identifier: Apache-2.0
 * Makes `up` print a note only when its cause is new. The cluster stores fingerprints of the notes that applied to the
 * last deployment, so this also works from a machine that has never run the command. A note whose cause goes away is
 * forgotten. Without a filter, and below SHOWN_NOTES_LEVEL, every note is new. */
#ifndef CONCLAVE_CLI_SERVICE_NOTES_NOTE_FILTER_H
#define CONCLAVE_CLI_SERVICE_NOTES_NOTE_FILTER_H

#include "cli/service/client.h"

struct note_filter {
    bool shows_all;  /* --plan */
    bool is_partial; /* only some services are deployed, so the notes of the others must not be forgotten */
    bool is_stored;  /* the masters have said that they store fingerprints */
    bool is_muted;   /* notes are neither printed nor recorded */
    /* private */
    char shown[SHOWN_NOTES_MAX + 1], current[SHOWN_NOTES_MAX + 1];
};

/* Attaches the filter to the client, and reads what was shown for this stack or file. `source` may be NULL. */
int note_filter_begin(struct service_client *c, struct note_filter *filter, const char *source);
/* Returns the fingerprints to store with the deployment, or NULL. */
const char *note_filter_result(struct note_filter *filter);

uint64_t note_cause(const char *subject, const char *text);
/* Records that the cause applies, and returns whether its note is to be printed. */
bool note_is_new(const struct service_client *c, uint64_t cause);
/* Keeps an earlier note from being forgotten, although this deployment has no occasion to print it. */
void note_retain(const struct service_client *c, uint64_t cause);

/* Prints a note on stderr if its text is new. */
void service_note(const struct service_client *c, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Prints a warning on stderr. Warnings are never filtered. */
void service_warn(const char *fmt, ...) __attribute__((format(printf, 1, 2)));

#endif
