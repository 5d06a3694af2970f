/* SPDX-License-Identifier: Apache-2.0
 * The description of each kind of log command: its sentence and its subject. Pure.
 *
 * A sentence says what the command requests or reports, so it is also true of a rejected command. The effects of a
 * command are described by its events (scheduler/events/event.h), which the log prints as `conclave events` does. */
#ifndef CONCLAVE_CLI_LOG_DESCRIPTIONS_H
#define CONCLAVE_CLI_LOG_DESCRIPTIONS_H

enum description_events {
    EVENTS_FOLLOW, /* the sentence is always shown, before any events */
    EVENTS_SUFFICE /* the sentence is shown only if the command has no events */
};

/* A PATH is a list of field names with dots between them. It leads through all elements of lists. Never name a field
 * that may hold a secret. */
struct description {
    const char *command;
    enum description_events events;
    /* {PATH}         the values, as readable.h writes them
     * {PATH:FORMAT}  the same in a format of sentence.c, or by the names of that field in the record kind FORMAT
     * {?PATH}        requires a value other than 0, false or ""; {?PATH=TEXT} requires that text
     * {!PATH}        requires the opposite
     * [...]          is omitted unless all of its placeholders have such values and meet their requirements */
    const char *sentence;
    /* The parts besides the task, framework and agent (parts.h). KEY=PATH takes the values at a path, and KEY#PATH the
     * numbers of records. A path that ends at a message gives the names of its fields that are set. A word stands for
     * itself. */
    const char *subject;
    const char *otherwise; /* a word for the subject, if the command has no other part; may be NULL */
};

/* Takes the name of a field of Command. Returns NULL for a kind that only 5b80e55 wrote. */
const struct description *description_find(const char *command);

#endif
