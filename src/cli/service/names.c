/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/names.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"

int service_file_append(const char *path, struct buf *ret, struct err *err) {
    FILE *f = strcmp(path, "-") ? fopen(path, "re") : stdin;
    char piece[4096];
    if (!f) return err_sys(err, errno, "%.160s", path);
    for (size_t len; !ret->failed && (len = fread(piece, 1, sizeof piece, f)) > 0;)
        (void)buf_append(ret, piece, len);
    int rc = ferror(f) ? err_sys(err, errno, "%.160s", path) : 0;
    if (f != stdin) (void)fclose(f);
    return ret->failed ? err_set(err, ERR_LIMIT, "%.160s has more than %zu bytes", path, ret->max) : rc;
}

const char *service_file_usual(void) {
    static const char *const usual[] = {"compose.yaml", "compose.yml", "docker-compose.yaml", "docker-compose.yml"};
    for (size_t i = 0; i < sizeof usual / sizeof *usual; i++)
        if (access(usual[i], F_OK) == 0) return usual[i];
    return NULL;
}

/* Only the last directory counts, as in Compose, so that the same checkout works on another host. */
const char *service_file_source(struct service_client *c, const char *path, const struct compose_file *file) {
    char whole[PATH_MAX];
    if (file->name) return file->name;
    if (!strcmp(path, "-") || !realpath(path, whole)) return NULL;
    const char *slash = memrchr(whole, '/', (size_t)(basename(whole) - 1 - whole)), *source = slash ? slash + 1 : whole;
    return arena_strndup(&c->arena, source, strlen(source));
}

int service_source_check(struct service_client *c, const ServiceView *view, const char *source, const char *advice) {
    const ServiceRow *s = view ? view->services[0] : NULL;
    if (!s || !s->source || !source || !strcmp(s->source, source)) return 0;
    return err_set(&c->err, ERR_EXISTS, "%s belongs to another file, %.80s; %s", s->name, s->source, advice);
}

int service_names_find(struct service_client *c, char **operands, int count, struct service_names *ret) {
    struct compose_file file = {0};
    struct buf text;
    if (count > COMPOSE_FILE_SERVICES)
        return err_set(&c->err, ERR_INVALID, "give at most %d names at a time", COMPOSE_FILE_SERVICES);
    for (ret->count = 0; ret->count < (size_t)count; ret->count++)
        ret->items[ret->count] = operands[ret->count];
    ret->source = NULL;
    if (count) return 0;
    const char *path = service_file_usual();
    if (!path) return err_set(&c->err, ERR_INVALID, "SERVICE is missing, and this directory has no compose.yaml");
    buf_init(&text, COMPOSE_FILE_MAX);
    int rc = service_file_append(path, &text, &c->err);
    if (rc == 0 && compose_file_names(text.data, text.len, &c->arena, &file, &c->err))
        rc = err_wrap(&c->err, "%s", path);
    buf_done(&text);
    ret->source = service_file_source(c, path, &file);
    for (size_t i = 0; i < file.count && rc == 0; i++) {
        const char *name = file.services[i].name;
        ServiceView *view = NULL;
        rc = service_look(c, name, &c->arena, &view);
        if (view) ret->items[ret->count++] = name;
        if (rc == 0 && !view) fprintf(stderr, "conclave: note: %s of %s does not exist, and is left out\n", name, path);
    }
    if (rc || ret->count) return rc;
    return err_set(&c->err, ERR_NOT_FOUND, "no service of %s exists; conclave up makes them", path);
}
