/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/app_files.h"

#include <errno.h>
#include <limits.h>
#include <sys/stat.h>

#include "base/saved_text.h"
#include "cli/client/options.h"
#include "cli/service/project.h"
#include "services/marathon/app.h"
#include "services/marathon/file.h"

#define IMPORT_ARENA (1u << 30)

/* The file may have any bytes, and a terminal must not get its control characters. */
static void remarks_print(FILE *out, const char *front, const char *id, const struct remarks *all) {
    char line[1024];
    for (size_t i = 0; i < remarks_kept(all); i++) {
        const char *path = all->items[i].path;
        (void)snprintf(line, sizeof line, "%s%s%s%s%s%s", front, id ? id : "", id ? ": " : "", path[1] ? path + 1 : "",
                       path[1] ? ": " : "", all->items[i].text);
        for (char *at = line; *at; at++)
            if ((unsigned char)*at < ' ' || *at == 0x7f) *at = '?';
        fprintf(out, "%s\n", line);
    }
    if (all->count > REPORT_REMARKS) fprintf(out, "%sand %zu more\n", front, all->count - REPORT_REMARKS);
}

static void up_report_print(void *ctx, const char *id, const struct report *report) {
    remarks_print(stderr, "conclave: ", id, &report->faults);
    if (*(bool *)ctx) remarks_print(stderr, "conclave: note: ", id, &report->notes);
}

int app_files_read(const struct buf *text, const char *path, bool notes, struct arena *arena, struct compose_file *ret,
                   struct err *err) {
    if (app_file_read(text->data, text->len, &(struct app_file_host){&notes, up_report_print}, arena, ret))
        return err_set(err, ERR_PARSE, "%.100s cannot be deployed as written; nothing was changed", path);
    if (ret->count == 0 || ret->count > COMPOSE_FILE_SERVICES)
        return err_set(err, ERR_PARSE, "%.100s must contain 1 to %d apps", path, COMPOSE_FILE_SERVICES);
    size_t unnamed = 0;
    for (size_t i = 0; i < ret->count; i++)
        unnamed += !ret->services[i].spec->user && !ret->services[i].spec->image;
    if (notes && unnamed)
        fprintf(stderr,
                "conclave: note: new apps that specify no user or image run as %s; apps submitted through the API "
                "default to the user nobody\n",
                options_user());
    return 0;
}

void app_choices_keep(Conclave__Services__Spec *spec, const Conclave__Services__Spec *stored) {
    if (!spec->app) return;
    app_service_ports_keep(spec, stored);
    for (size_t i = 0; i < spec->n_secrets && i < stored->n_secrets; i++)
        if (!spec->secrets[i]->has_version && !strcmp(spec->secrets[i]->name, stored->secrets[i]->name))
            spec->secrets[i]->has_version = true, spec->secrets[i]->version = stored->secrets[i]->version;
}

/* ---- conclave import marathon ---- */

static void import_report_print(void *ctx, const char *id, const struct report *report) {
    remarks_print(ctx, "refused: ", id, &report->faults);
    remarks_print(ctx, "note: ", id, &report->notes);
}

/* Variables often hold passwords, so only the owner may read the file. One that exists is not replaced. */
static int file_write(const char *directory, const char *name, const struct buf *text, struct err *err) {
    char path[PATH_MAX];
    (void)snprintf(path, sizeof path, "%s/%s.yaml", directory, name);
    mode_t mask = umask(077);
    FILE *f = fopen(path, "wxe");
    (void)umask(mask);
    if (!f) return err_sys(err, errno, "%.200s", path);
    bool written = fwrite(text->data, 1, text->len, f) == text->len;
    return fclose(f) == 0 && written ? 0 : err_sys(err, errno, "%.200s", path);
}

static int compose_write(const struct compose_file *file, const char *to, struct err *err) {
    bool piped = !strcmp(to, "-");
    struct buf text;
    int rc = piped || mkdir(to, 0777) == 0 || errno == EEXIST ? 0 : err_sys(err, errno, "%.200s", to);
    buf_init(&text, COMPOSE_FILE_MAX);
    for (size_t i = 0; rc == 0 && i < file->count; i++, buf_clear(&text)) {
        size_t head = i ? strlen("services:\n") : 0;
        if (compose_file_print(&file->services[i], NULL, &text))
            rc = err_set(err, ERR_LIMIT, "%s is too large to print", file->services[i].name);
        else if (piped)
            (void)fwrite(text.data + head, 1, text.len - head, stdout);
        else
            rc = file_write(to, file->services[i].name, &text, err);
    }
    buf_done(&text);
    return rc;
}

static void secrets_print(FILE *out, const struct compose_service *s) {
    for (size_t i = 0; i <= s->spec->n_secrets; i++) {
        const char *name = i < s->spec->n_secrets ? s->spec->secrets[i]->name : s->spec->pull_secret;
        if (name)
            fprintf(out, "note: %s: the app requires secret %s in role %s; create it with conclave secret set\n",
                    s->spec->app->id, name, s->role);
    }
}

CLI_COMMAND("import", "marathon", import_marathon_main, "FILE", .help = "check which Marathon apps can be migrated",
            .about = "FILE is a saved response from /v2/groups or /v2/apps, or a single definition. The check runs "
                     "offline and\nexits with 1 if a definition is rejected. To deploy the apps, run conclave up with "
                     "FILE or with the files\ngenerated by --compose.");
int import_marathon_main(int argc, char **argv) {
    const char *compose = NULL;
    const struct flag table[] = {
        {"compose", FLAG_STRING, &compose, 1, 0, false, "DIR",
         "write one Compose file per app to this directory; - means print a single combined file"},
        {0}};
    struct compose_file file = {0};
    struct arena arena;
    struct buf text;
    struct err err = {0};
    int rest, code;
    if (options_parse(table, &(struct options){0}, argc, argv, &rest, &code)) return code;
    FILE *out = compose && !strcmp(compose, "-") ? stderr : stdout;
    buf_init(&text, APP_FILE_MAX);
    arena_init(&arena, IMPORT_ARENA);
    int rc = project_bytes_append(argv[rest], &text, &err);
    if (rc == 0) rc = saved_text_clean(&text, &err);
    size_t refused =
        rc ? 0 : app_file_read(text.data, text.len, &(struct app_file_host){out, import_report_print}, &arena, &file);
    for (size_t i = 0; i < file.count; i++)
        secrets_print(out, &file.services[i]);
    if (rc == 0 && compose) rc = compose_write(&file, compose, &err);
    if (rc)
        fprintf(stderr, "conclave: %s\n", err.text);
    else
        fprintf(out, "%zu %s can be migrated%s\n", file.count, file.count == 1 ? "app" : "apps",
                refused ? ", excluding the items rejected above" : "");
    arena_done(&arena);
    buf_done(&text);
    return rc || refused ? 1 : 0;
}
