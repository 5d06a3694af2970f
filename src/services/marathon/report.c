/* SPDX-License-Identifier: Apache-2.0 */
#include "services/marathon/report.h"

#include <stdarg.h>
#include <stdio.h>

__attribute__((format(printf, 4, 0))) static void remark_add(struct remarks *all, const char *within, const char *path,
                                                             const char *fmt, va_list ap) {
    if (all->count++ >= REPORT_REMARKS) return;
    struct remark *remark = &all->items[all->count - 1];
    if (snprintf(remark->path, sizeof remark->path, "%s%s", within, path) == 0)
        (void)snprintf(remark->path, sizeof remark->path, "/");
    (void)vsnprintf(remark->text, sizeof remark->text, fmt, ap);
}

void report_fault(struct report *r, const char *path, const char *fmt, ...) {
    va_list ap;
    va_start(ap, fmt);
    remark_add(&r->faults, r->within, path, fmt, ap);
    va_end(ap);
}

void report_note(struct report *r, const char *path, const char *fmt, ...) {
    va_list ap;
    va_start(ap, fmt);
    remark_add(&r->notes, r->within, path, fmt, ap);
    va_end(ap);
}

int report_write(struct json_writer *w, const struct report *r) {
    json_begin_object(w);
    member_string(w, "message", r->malformed || r->mistyped ? "Invalid JSON" : "Object is not valid");
    if (r->malformed) {
        member_string(w, "details", r->faults.items[0].text);
        json_end_object(w);
        return 400;
    }
    member_array(w, "details");
    for (size_t i = 0; i < remarks_kept(&r->faults); i++) {
        json_begin_object(w);
        member_string(w, "path", r->faults.items[i].path);
        member_array(w, "errors");
        json_string(w, r->faults.items[i].text);
        json_end_array(w);
        json_end_object(w);
    }
    json_end_array(w);
    json_end_object(w);
    return 422;
}
