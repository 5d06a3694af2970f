/* SPDX-License-Identifier: Apache-2.0
 * conclave compose images. The ID of an image is the digest that its copies are pinned to. */
#include "cli/compose/containers.h"
#include "cli/compose/listing.h"

#define SHORT_ID_DIGITS 12

static const struct listing_field fields[] = {{"ID", "IMAGE ID", false},
                                              {"ContainerName", "CONTAINER", false},
                                              {"Repository", "REPOSITORY", false},
                                              {"Tag", "TAG", false},
                                              {0}};

static const char *id_of(const struct container *one) {
    const char *digest = one->copy->digest;
    if (!digest && one->spec->image) digest = strstr(one->spec->image, "sha256:");
    return digest && strchr(digest, ':') ? strchr(digest, ':') + 1 : "";
}

static void row_add(struct compose *c, const struct container *one, bool whole_id, struct listing *to) {
    struct arena *arena = &c->client.arena;
    const char *image = container_image_name(c, one), *id = id_of(one), *tag = strchr(image, '@') ? "<none>" : "latest";
    char *repository = listing_text(arena, "%.*s", (int)strcspn(image, "@"), image), *colon = strrchr(repository, ':');
    if (colon && !strchr(colon, '/')) {
        *colon = '\0';
        tag = colon + 1;
    }
    id = whole_id && *id ? listing_text(arena, "sha256:%s", id) : listing_text(arena, "%.*s", SHORT_ID_DIGITS, id);
    listing_add(to, (const char *[]){id, one->name, repository, tag});
}

static int images(struct compose *c, const char *format, bool quiet) {
    struct listing listing = {fields, "{{.ContainerName}}\t{{.Repository}}\t{{.Tag}}\t{{.ID}}", .is_array = true};
    struct containers all;
    int rc = containers_find(c, c->operands, DEPLOYED_ORPHANS | DEPLOYED_DISABLED | DEPLOYED_ONE_OFFS, &all);
    if (rc) return rc;
    for (const struct container *one = all.items; one < all.items + all.count; one++) {
        const struct container *first = all.items;
        while (strcmp(id_of(first), id_of(one)) != 0)
            first++;
        if (quiet && first == one && *id_of(one)) puts(id_of(one));
        if (!quiet && one->spec->image) row_add(c, one, format && !strcmp(format, "json"), &listing);
    }
    return quiet ? 0 : listing_print(&listing, format, stdout, &c->client.err);
}

CLI_COMMAND("compose", "images", compose_images_main, "[SERVICE...]", .help = "list the images of containers");
int compose_images_main(int argc, char **argv) {
    struct compose c = {.client.shows_only = true};
    const char *format = NULL;
    bool quiet = false;
    const struct flag table[] = {
        COMPOSE_TEXT("format", format, "FORMAT", "table, json, or a template (default: table)"),
        COMPOSE_SWITCH("quiet,q", quiet, "print only digests"),
        {0}};
    int code;
    if (compose_begin(&c, table, argc, argv, &code)) return code;
    return compose_end(&c, images(&c, format, quiet));
}
