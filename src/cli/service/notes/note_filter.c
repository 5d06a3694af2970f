/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/notes/note_filter.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/hash.h"
#include "cli/term/plain.h"

#define DIGITS     8 /* of a fingerprint; a set is their concatenation */
#define LINE_BYTES 1200

static bool set_has(const char *set, const char *fingerprint) {
    for (; *set; set += DIGITS)
        if (!memcmp(set, fingerprint, DIGITS)) return true;
    return false;
}

/* A note that does not fit is printed again at the next deployment. */
static void set_add(char set[SHOWN_NOTES_MAX + 1], const char *more) {
    size_t len = strlen(set);
    for (; len + DIGITS <= SHOWN_NOTES_MAX && strspn(more, "0123456789abcdef") >= DIGITS; more += DIGITS) {
        if (set_has(set, more)) continue;
        memcpy(set + len, more, DIGITS);
        len += DIGITS;
        set[len] = '\0';
    }
}

int note_filter_begin(struct service_client *c, struct note_filter *filter, const char *source) {
    ServiceView *all = NULL;
    c->notes = filter;
    if (filter->shows_all || !source || strlen(source) > SERVICE_SOURCE_MAX) return 0;
    int rc = services_of_source(c, source, &all);
    for (size_t i = 0; rc == 0 && i < all->n_services; i++)
        if (all->services[i]->shown_notes) set_add(filter->shown, all->services[i]->shown_notes);
    return rc;
}

const char *note_filter_result(struct note_filter *filter) {
    if (filter->is_partial) set_add(filter->current, filter->shown);
    return filter->is_stored && (*filter->current || *filter->shown) ? filter->current : NULL;
}

uint64_t note_cause(const char *subject, const char *text) {
    return 31 * hash64_of(subject, strlen(subject)) + hash64_of(text, strlen(text));
}

static const char *fingerprint_of(uint64_t cause, char ret[DIGITS + 1]) {
    (void)snprintf(ret, DIGITS + 1, "%08" PRIx32, (uint32_t)cause);
    return ret;
}

bool note_is_new(const struct service_client *c, uint64_t cause) {
    char fingerprint[DIGITS + 1];
    if (!c->notes) return true;
    if (c->notes->is_muted) return false;
    set_add(c->notes->current, fingerprint_of(cause, fingerprint));
    return !set_has(c->notes->shown, fingerprint);
}

void note_retain(const struct service_client *c, uint64_t cause) {
    char fingerprint[DIGITS + 1];
    if (c->notes && set_has(c->notes->shown, fingerprint_of(cause, fingerprint)))
        set_add(c->notes->current, fingerprint);
}

void service_note(const struct service_client *c, const char *fmt, ...) {
    char line[LINE_BYTES];
    va_list ap;
    va_start(ap, fmt);
    (void)vsnprintf(line, sizeof line, fmt, ap);
    va_end(ap);
    text_plain(line);
    if (note_is_new(c, note_cause("", line))) fprintf(stderr, "conclave: note: %s\n", line);
}

void service_warn(const char *fmt, ...) {
    char line[LINE_BYTES];
    va_list ap;
    va_start(ap, fmt);
    (void)vsnprintf(line, sizeof line, fmt, ap);
    va_end(ap);
    text_plain(line);
    fprintf(stderr, "conclave: warning: %s\n", line);
}
