/* SPDX-License-Identifier: Apache-2.0
 * conclave compose config. It does not contact the cluster. */
#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/hash.h"
#include "cli/compose/compose.h"
#include "cli/compose/listing.h"
#include "cli/compose/model_text.h"
#include "services/compose/extras.h"

struct config_options {
    struct stack_extras extras;
    const char *format, *output, *hash;
    bool quiet, services, volumes, networks, models, profiles, images, environment;
};

static const struct tree *member(const struct tree *map, const char *key) {
    const struct tree_item *item = tree_find(map, key);
    return item ? item->value : NULL;
}

static void keys_print(const struct tree *map) {
    for (const struct tree_item *item = NULL; (item = model_next_key(map, item));)
        puts(item->key);
}

struct service_order {
    const struct tree *services;
    const char *seen[COMPOSE_FILE_SERVICES];
    size_t count;
};

/* Prints the keys of `names` that are services, each after its dependencies. */
static void services_print(struct service_order *order, const struct tree *names) {
    if (!names || names->kind != TREE_MAP) return;
    for (const struct tree_item *item = NULL; (item = model_next_key(names, item));) {
        const struct tree *service = member(order->services, item->key);
        if (!service || compose_texts_have((struct stack_texts){order->seen, order->count}, item->key)) continue;
        order->seen[order->count++] = item->key;
        services_print(order, member(service, "depends_on"));
        puts(item->key);
    }
}

static const char *profile_after(const struct tree *services, const char *previous) {
    const char *ret = NULL;
    for (const struct tree_item *service = services->first; service; service = service->next) {
        const struct tree *profiles = member(service->value, "profiles");
        for (const struct tree_item *own = profiles ? profiles->first : NULL; own; own = own->next) {
            const char *name = own->value->text;
            if (name && strcmp(name, previous) > 0 && (!ret || strcmp(name, ret) < 0)) ret = name;
        }
    }
    return ret;
}

static void profiles_print(const struct tree *services) {
    for (const char *name = ""; (name = profile_after(services, name));)
        puts(name);
}

static void images_print(const char *stack, const struct tree *services) {
    for (const struct tree_item *item = NULL; (item = model_next_key(services, item));) {
        const struct tree *image = member(item->value, "image");
        if (image && image->text)
            puts(image->text);
        else if (member(item->value, "build"))
            printf("%s-%s\n", stack, item->key);
    }
}

static void hash_print(const struct tree_item *service) {
    char hash[33];
    struct buf text;
    buf_init(&text, CLIENT_ANSWER_MAX);
    for (const struct tree_item *item = NULL; (item = model_next_key(service->value, item));) {
        struct tree_item alone = {.key = item->key, .value = item->value};
        model_yaml(&(struct tree){.kind = TREE_MAP, .first = &alone}, &text);
    }
    hash128_hex(hash128_of(text.data, text.len), hash);
    printf("%s %s\n", service->key, hash);
    buf_done(&text);
}

static int hashes_print(struct service_client *c, const struct tree *services, const char *names) {
    char *rest = strcmp(names, "*") ? listing_text(&c->arena, "%s", names) : NULL;
    for (const struct tree_item *item = NULL; !rest && (item = model_next_key(services, item));)
        hash_print(item);
    for (const char *name; (name = strsep(&rest, ","));) {
        const struct tree_item *item = tree_find(services, name);
        if (!item) return err_set(&c->err, ERR_NOT_FOUND, "no such service: %.64s", name);
        hash_print(item);
    }
    return 0;
}

static void environment_print(const struct scope *scope) {
    for (char **variable = environ; *variable; variable++)
        puts(*variable);
    for (; scope; scope = scope->outer)
        for (const struct tree_item *item = scope->own.first; item; item = item->next) {
            bool is_hidden = getenv(item->key) != NULL;
            for (const struct scope *outer = scope->outer; outer; outer = outer->outer)
                is_hidden |= tree_find(&outer->own, item->key) != NULL;
            if (!is_hidden && item->value->text) printf("%s=%s\n", item->key, item->value->text);
        }
}

static int variables_print(const struct tree *used, bool json, struct err *err) {
    static const struct listing_field fields[] = {{"Name", "NAME", false},
                                                  {"Required", "REQUIRED", true},
                                                  {"DefaultValue", "DEFAULT VALUE", false},
                                                  {"PresenceValue", "ALTERNATE VALUE", false},
                                                  {0}};
    struct listing listing = {fields, "{{.Name}}\t{{.Required}}\t{{.DefaultValue}}\t{{.PresenceValue}}",
                              .is_array = true};
    for (const struct tree_item *item = NULL; (item = model_next_key(used, item));) {
        const char *sign = item->value->text + (*item->value->text == ':');
        listing_add(&listing, (const char *[]){item->key, *sign == '?' ? "true" : "false", *sign == '-' ? sign + 1 : "",
                                               *sign == '+' ? sign + 1 : ""});
    }
    return listing_print(&listing, json ? "json" : NULL, stdout, err);
}

/* Dollar signs are doubled, so that the output can be read as a Compose file again. */
static int text_write(const struct config_options *o, const struct buf *text, struct err *err) {
    FILE *out = o->output ? fopen(o->output, "we") : stdout;
    if (!out) return err_sys(err, errno, "cannot create %.150s", o->output);
    for (size_t i = 0; i < text->len; i++) {
        if (text->data[i] == '$' && !o->extras.no_interpolate) (void)fputc('$', out);
        (void)fputc(text->data[i], out);
    }
    bool failed = fflush(out) != 0 || ferror(out);
    if (o->output) failed |= fclose(out) != 0;
    return failed ? err_sys(err, errno, "cannot write the configuration") : 0;
}

static int model_print(const struct config_options *o, bool json, struct err *err) {
    struct buf text;
    buf_init(&text, CLIENT_ANSWER_MAX);
    (json ? model_json : model_yaml)(o->extras.model, &text);
    int rc = text.failed ? err_set(err, ERR_LIMIT, "the configuration is too large; select fewer services")
                         : text_write(o, &text, err);
    buf_done(&text);
    return rc;
}

static int config(struct compose *c, struct config_options *o) {
    struct stack_extras *extras = c->project.extras = &o->extras;
    struct err *err = &c->client.err;
    bool json = !strcmp(o->format, "json");
    if (!json && *o->format && strcmp(o->format, "yaml") != 0)
        return err_set(err, ERR_INVALID, "--format: unsupported format '%.40s'; use yaml or json", o->format);
    extras->no_check |= extras->no_interpolate || extras->lists_variables || extras->no_env_files;
    extras->no_env_files = extras->no_check;
    c->project.docker_images = true;
    int rc = compose_load_offline(c, c->operands);
    if (rc || o->quiet || o->models) return rc;
    const struct tree *services = member(extras->model, "services");
    if (o->services)
        services_print(&(struct service_order){.services = services}, services);
    else if (o->volumes || o->networks)
        keys_print(member(extras->model, o->volumes ? "volumes" : "networks"));
    else if (o->hash)
        rc = hashes_print(&c->client, services, o->hash);
    else if (o->profiles)
        profiles_print(c->project.stack.defined);
    else if (o->images)
        images_print(c->project.stack.name, services);
    else if (extras->lists_variables)
        rc = variables_print(&extras->used, json, err);
    else if (o->environment)
        environment_print(extras->variables);
    else
        rc = model_print(o, json, err);
    return rc;
}

#define NO_DIGESTS "the agents resolve tags when they deploy; to see the digests, run conclave compose images"

CLI_COMMAND("compose", "config", compose_config_main, "[SERVICE...]", .help = "validate and print the resolved files");
int compose_config_main(int argc, char **argv) {
    struct compose c = {.client.shows_only = true};
    struct config_options o = {.extras.wants_model = true, .format = "yaml"};
    const struct flag table[] = {
        COMPOSE_TEXT("format", o.format, "FORMAT", "yaml or json (default: yaml)"),
        COMPOSE_TEXT("output,o", o.output, "FILE", "write to this file instead of stdout"),
        COMPOSE_SWITCH("quiet,q", o.quiet, "only validate the files"),
        COMPOSE_SWITCH("services", o.services, "print the service names"),
        COMPOSE_SWITCH("volumes", o.volumes, "print the volume names"),
        COMPOSE_SWITCH("networks", o.networks, "print the network names"),
        COMPOSE_SWITCH("models", o.models, "print nothing, because a stack cannot use models"),
        COMPOSE_SWITCH("profiles", o.profiles, "print the profile names"),
        COMPOSE_SWITCH("images", o.images, "print the image names"),
        COMPOSE_TEXT("hash", o.hash, "SERVICES",
                     "print a hash of each service in a comma-separated list, or * for all"),
        COMPOSE_SWITCH("variables", o.extras.lists_variables, "print the variables and their defaults"),
        COMPOSE_SWITCH("environment", o.environment, "print the environment used for interpolation"),
        COMPOSE_SWITCH("no-interpolate", o.extras.no_interpolate, "do not replace variables"),
        COMPOSE_SWITCH("no-normalize", o.extras.no_normalize, "do not add default networks and implied dependencies"),
        COMPOSE_SWITCH("no-path-resolution", o.extras.no_paths, "keep relative paths"),
        COMPOSE_SWITCH("no-env-resolution", o.extras.no_env_files, "do not read env_file"),
        COMPOSE_SWITCH("no-consistency", o.extras.no_check, "do not validate the services"),
        COMPOSE_REJECTED("resolve-image-digests", NO_DIGESTS),
        COMPOSE_REJECTED("lock-image-digests", NO_DIGESTS),
        {0}};
    int code;
    if (compose_begin(&c, table, argc, argv, &code)) return code;
    return compose_end(&c, config(&c, &o));
}
