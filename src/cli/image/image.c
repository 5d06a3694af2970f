/* SPDX-License-Identifier: Apache-2.0
 * conclave image push|ls|df|rm|prune. */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "base/exit_status.h"
#include "base/files/tree.h"
#include "cli/image/builder.h"
#include "cli/image/push.h"
#include "cli/term/interrupt.h"
#include "cli/term/list.h"
#include "wire/names.h"

#define ROLE_FLAG(role, help)                                                                                          \
    { "role", FLAG_STRING, &(role), 1, 255, false, "ROLE", help }
#define SHORT_DIGITS 12

typedef Conclave__Images__Image Row;

static int command_end(struct arena *arena, int rc, struct err *err) {
    arena_done(arena);
    text_plain(err->text);
    return rc == 0 ? 0 : interrupted() ? EXIT_INTERRUPTED : fail(err);
}

/* ---- push ---- */

/* A directory of the image's name, such as that of its source, is no layout. */
static bool is_archive(const char *source) {
    char index[4200];
    struct stat st;
    (void)snprintf(index, sizeof index, "%.4096s/index.json", source);
    return stat(source, &st) == 0 && (!S_ISDIR(st.st_mode) || stat(index, &st) == 0);
}

static int source_read(const char *source, const char *wanted, struct local_image *image, struct err *err) {
    const struct builder *builder = NULL;
    if (is_archive(source)) return local_image_add(image, source, err) ? err_wrap(err, "%.100s", source) : 0;
    if (!container_name_valid(source, "._-/:@", 512))
        return err_set(err, ERR_NOT_FOUND, "image archive or OCI layout %.150s not found", source);
    int rc = builder_find(wanted, source, &builder, err);
    if (rc == 0) rc = builder_export(builder, source, image, err);
    image->name = source;
    return rc;
}

static int name_choose(const char *given, const char *own, char ret[PUSHED_NAME_MAX + 1], struct err *err) {
    struct pushed_reference reference;
    if (!given && own && pushed_name_of(own, ret)) return 0;
    if (!given)
        return err_set(err, ERR_INVALID,
                       "the archive does not include an image name; specify NAME after the archive path");
    if (!pushed_reference_read(given, &reference) || *reference.digest)
        return err_set(err, ERR_INVALID, "the image name " PUSHED_NAME_RULE);
    memcpy(ret, reference.name, sizeof reference.name);
    return 0;
}

static int push_tell(const struct push *p, struct err *err) {
    char summary[200];
    fprintf(stderr, "%s: %s\n", p->name, push_summary(p, summary));
    if (p->o->output == OUTPUT_TABLE)
        puts(p->row->reference);
    else
        print_row(&p->row->base);
    if (p->row->n_machines && p->row->n_machines >= p->row->copies_wanted) return 0;
    return err_set(err, ERR_TIMEOUT,
                   "the image is stored but not fully replicated yet: see the agent logs for details");
}

CLI_COMMAND("image", "push", image_push_main, "SOURCE [NAME]",
            .help = "upload an image to the cluster without a registry",
            .about = "SOURCE is a local Docker, Podman or Buildah image, an archive saved by one of these tools, or an "
                     "OCI layout.\nOnly missing layers are uploaded. The command prints the name to use for the image "
                     "in services and batches.\nOnly tasks in the image's role can run it.",
            .like = "push", .examples = "conclave image push myapp:1.0\n");
int image_push_main(int argc, char **argv) {
    struct options o = {0};
    struct arena arena;
    char name[PUSHED_NAME_MAX + 1];
    struct push push = {.o = &o, .arena = &arena, .role = "*", .name = name};
    const char *builder = NULL;
    const struct flag table[] = {
        OPTION_FLAGS(o), ROLE_FLAG(push.role, "role whose tasks can run the image"), BUILDER_FLAG(builder), {0}};
    struct err err = {0};
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    const char *given = rest + 1 < argc ? argv[rest + 1] : NULL;
    struct local_image *image = local_image_new();
    arena_init(&arena, CLIENT_ANSWER_MAX);
    interrupt_catch();
    int rc = given ? name_choose(given, NULL, name, &err) : 0;
    if (rc == 0) rc = source_read(argv[rest], builder, image, &err);
    if (rc == 0) rc = name_choose(given, image->name, name, &err);
    if (rc == 0) rc = local_image_finish(image, &err);
    if (rc == 0 && push_run(&push, image, &err)) rc = err_wrap(&err, "%.40s", name);
    if (rc == 0) rc = push_tell(&push, &err);
    if (image->scratch) (void)tree_remove(AT_FDCWD, image->scratch, NULL);
    local_image_free(image);
    return command_end(&arena, rc, &err);
}

/* ---- ls ---- */

static const char *name_cell(const void *row, char ret[CELL_BYTES]) {
    const Row *image = row;
    return image->untagged ? cell_printf(ret, "%.*s:<none>", (int)strcspn(image->name, ":"), image->name) : image->name;
}

static const char *digest_cell(const void *row, char ret[CELL_BYTES]) {
    const char *digest = ((const Row *)row)->digest;
    return image_digest_valid(digest) ? cell_printf(ret, "%.*s", SHORT_DIGITS, strchr(digest, ':') + 1) : NULL;
}

static const char *size_cell(const void *row, char ret[CELL_BYTES]) {
    return size_text(((const Row *)row)->bytes, ret);
}

static const char *copies_cell(const void *row, char ret[CELL_BYTES]) {
    const Row *image = row;
    return image->n_machines ? cell_printf(ret, "%zu/%u", image->n_machines, image->copies_wanted) : "none";
}

static const char *expires_cell(const void *row, char ret[CELL_BYTES]) {
    const Row *image = row;
    return image->has_expires_wall_ms ? wall_text(image->expires_wall_ms, ret) : NULL;
}

static const char *machines_cell(const void *row, char ret[CELL_BYTES]) {
    const Row *image = row;
    size_t len = 0;
    for (size_t i = 0; i < image->n_machines && len < CELL_BYTES; i++)
        len += (size_t)snprintf(ret + len, CELL_BYTES - len, "%s%s", i ? "," : "", image->machines[i]);
    return len ? ret : NULL;
}

/* The newest build of a name comes first. */
static int row_compare(const void *a, const void *b) {
    const Row *x = *(Row *const *)a, *y = *(Row *const *)b;
    int order = strcmp(x->name, y->name) ? strcmp(x->name, y->name) : strcmp(x->role, y->role);
    if (!order) order = x->untagged - y->untagged;
    return order ? order : (x->pushed_wall_ms < y->pushed_wall_ms) - (x->pushed_wall_ms > y->pushed_wall_ms);
}

static int images_list(struct options *o, const char *role, struct arena *arena, Conclave__Images__Images **ret,
                       struct err *err) {
    return images_ask(o, API(list_images, ret, .role = role), arena, err);
}

CLI_COMMAND("image", "ls", image_ls_main, .help = "list pushed images and the machines that store them",
            .like = "images");
int image_ls_main(int argc, char **argv) {
    static const struct column columns[] = {{"NAME", .cell = name_cell},
                                            {"ROLE", .field = "role"},
                                            {"DIGEST", .cell = digest_cell},
                                            {"SIZE", .cell = size_cell},
                                            {"COPIES", .cell = copies_cell},
                                            {"PUSHED", .field = "pushed_wall_ms", .format = wall_text},
                                            {"EXPIRES", .cell = expires_cell},
                                            {"MACHINES", .cell = machines_cell},
                                            {0}};
    struct options o = {0};
    const char *role = NULL;
    const struct flag table[] = {OPTION_FLAGS(o), ROLE_FLAG(role, "filter by role"), {0}};
    Conclave__Images__Images *all = NULL;
    struct err err = {0};
    struct arena arena;
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    int rc = images_list(&o, role, &arena, &all, &err);
    if (rc == 0 && all->n_images) qsort(all->images, all->n_images, sizeof(Row *), row_compare);
    if (rc == 0) list_print(o.output, columns, all->images, all->n_images, NULL);
    return command_end(&arena, rc, &err);
}

/* ---- df ---- */

/* Older masters report no usage, and would ignore what keeps a prune from removing the image of a running task. */
static int support_check(const Conclave__Images__Images *all, struct err *err) {
    return all->can_prune
               ? 0
               : err_set(err, ERR_LEVEL,
                         "the masters run a version that does not support this command: see conclave upgrade check");
}

static const char *used_cell(const void *row, char ret[CELL_BYTES]) {
    return size_text(((const Conclave__Images__Usage *)row)->bytes, ret);
}

static const char *limit_cell(const void *row, char ret[CELL_BYTES]) {
    return size_text(((const Conclave__Images__Usage *)row)->limit_bytes, ret);
}

CLI_COMMAND("image", "df", image_df_main, .help = "show each role's image storage usage and limit");
int image_df_main(int argc, char **argv) {
    static const struct column columns[] = {{"ROLE", .field = "role"},
                                            {"USED", .cell = used_cell},
                                            {"LIMIT", .cell = limit_cell},
                                            {"MACHINE", .field = "machine"},
                                            {0}};
    struct options o = {0};
    const struct flag table[] = {OPTION_FLAGS(o), {0}};
    Conclave__Images__Images *all = NULL;
    struct err err = {0};
    struct arena arena;
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    int rc = images_list(&o, NULL, &arena, &all, &err);
    if (rc == 0) rc = support_check(all, &err);
    if (rc == 0) list_print(o.output, columns, all->usage, all->n_usage, NULL);
    return command_end(&arena, rc, &err);
}

/* ---- rm ---- */

/* A name means all its builds, and a digest all its names. */
static bool is_meant(const Row *image, const char *word) {
    struct pushed_reference reference;
    const char *digits = strchr(image->digest, ':');
    if (digits && strlen(word) >= SHORT_DIGITS &&
        (!strncmp(digits + 1, word, strlen(word)) || !strcmp(image->digest, word)))
        return true;
    if (!pushed_reference_read(word, &reference)) return false;
    if (!*reference.digest) return !strcmp(image->name, reference.name);
    return !strcmp(image->digest, reference.digest) && pushed_names_akin(image->name, reference.name);
}

int image_build_remove(struct options *o, const Row *image, enum image_removal mode, struct arena *arena,
                       struct err *err) {
    char name[PUSHED_REFERENCE_BYTES];
    (void)snprintf(name, sizeof name, "%s@%s", image->name, image->digest);
    const struct api_call *call = API(delete_image, NULL, .role = image->role, .name = name,
                                      .force = mode == IMAGE_REMOVE_FORCE, .unused = mode == IMAGE_REMOVE_UNUSED);
    int rc = images_ask(o, call, arena, err);
    text_plain(name);
    if (rc) return err_wrap(err, "%.*s", (int)(strcspn(name, "@") + strlen("@sha256:") + SHORT_DIGITS), name);
    if (o->output == OUTPUT_TABLE)
        printf("removed %s\n", name);
    else
        print_row(&image->base);
    return 0;
}

/* It goes on after a build that is in use, and fails at the end. */
static int word_remove(struct options *o, const char *role, const char *word, bool force, struct arena *arena,
                       struct err *err) {
    Conclave__Images__Images *all = NULL;
    const Row *first = NULL;
    int rc = images_list(o, role, arena, &all, err);
    for (size_t i = 0; rc == 0 && i < all->n_images; i++) {
        if (!is_meant(all->images[i], word)) continue;
        if (first && strcmp(first->role, all->images[i]->role) != 0)
            return err_set(err, ERR_EXISTS, "roles %.40s and %.40s both have an image named %.80s; specify --role",
                           first->role, all->images[i]->role, word);
        first = all->images[i];
    }
    if (rc) return rc;
    if (!first)
        return err_set(err, ERR_NOT_FOUND, "image %.150s%s not found: see conclave image ls", word,
                       strchr(word, ':') ? "" : " with the tag latest");
    for (size_t i = 0; i < all->n_images && (rc == 0 || rc == ERR_EXISTS); i++) {
        struct err own = {0};
        if (!is_meant(all->images[i], word) ||
            image_build_remove(o, all->images[i], force ? IMAGE_REMOVE_FORCE : IMAGE_REMOVE, arena, &own) == 0)
            continue;
        text_plain(err->text);
        if (rc) fprintf(stderr, "conclave: %s\n", err->text);
        *err = own;
        rc = own.code;
    }
    return rc;
}

CLI_COMMAND("image", "rm", image_rm_main, "IMAGE [IMAGE...]",
            .help = "remove a pushed image that no service or batch uses",
            .about = "Specify NAME[:TAG] to remove all builds with that name, or a digest to remove a single build.",
            .like = "rmi");
int image_rm_main(int argc, char **argv) {
    struct options o = {0};
    const char *role = NULL;
    bool force = false;
    const struct flag table[] = {
        OPTION_FLAGS(o),
        ROLE_FLAG(role, "role that owns the image (default: detected from the image name)"),
        {"force", FLAG_BOOL, &force, .help = "remove the image even if old service versions reference it"},
        {0}};
    struct err err = {0};
    struct arena arena;
    int rest, code, rc = 0;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    for (; rc == 0 && rest < argc; rest++)
        rc = word_remove(&o, role, argv[rest], force, &arena, &err);
    return command_end(&arena, rc, &err);
}

/* ---- prune ---- */

static int only_role_find(const Conclave__Images__Images *all, const char **ret, struct err *err) {
    *ret = all->n_images ? all->images[0]->role : "*";
    for (size_t i = 1; i < all->n_images; i++)
        if (strcmp(*ret, all->images[i]->role) != 0)
            return err_set(err, ERR_EXISTS, "roles %.40s and %.40s both have images; specify --role", *ret,
                           all->images[i]->role);
    return 0;
}

/* The masters decide whether an image is in use at the moment when they remove it. */
static int role_prune(struct options *o, const char *role, const Conclave__Images__Images *all, struct arena *arena,
                      struct err *err) {
    size_t removed = 0, kept = 0;
    for (size_t i = 0; i < all->n_images; i++) {
        if (!role_within(all->images[i]->role, role)) continue;
        int rc = image_build_remove(o, all->images[i], IMAGE_REMOVE_UNUSED, arena, err);
        if (rc && rc != ERR_EXISTS && rc != ERR_NOT_FOUND) return rc;
        removed += rc == 0;
        if (rc != ERR_EXISTS) continue;
        kept++;
        text_plain(err->text);
        fprintf(stderr, "kept %s\n", err->text);
    }
    fprintf(stderr, "%zu removed, %zu in use\n", removed, kept);
    if (removed)
        fputs("note: pruning includes the images of old versions and removed stacks; to roll back to one of those, "
              "push the same build again first\n",
              stderr);
    return 0;
}

CLI_COMMAND("image", "prune", image_prune_main, .help = "remove a role's unused images and those of its old versions",
            .about = "To roll back to a version whose image was removed, you must push that build again.");
int image_prune_main(int argc, char **argv) {
    struct options o = {0};
    const char *role = NULL;
    const struct flag table[] = {
        OPTION_FLAGS(o),
        ROLE_FLAG(role, "role to prune, with its child roles (default: the only role with images)"),
        {0}};
    Conclave__Images__Images *all = NULL;
    struct err err = {0};
    struct arena arena;
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    int rc = images_list(&o, NULL, &arena, &all, &err);
    if (rc == 0) rc = support_check(all, &err);
    if (rc == 0 && !role) rc = only_role_find(all, &role, &err);
    if (rc == 0) rc = role_prune(&o, role, all, &arena, &err);
    return command_end(&arena, rc, &err);
}
