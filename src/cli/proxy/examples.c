/* SPDX-License-Identifier: Apache-2.0
 * Embeds the example files, and deploys them with the phases of conclave up. */
#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/array.h"
#include "base/check.h"
#include "base/files/whole_file.h"
#include "cli/proxy/proxy.h"

#define EXAMPLE_FILES(X)                                                                                               \
    X(example_proxy, "proxy/compose.yaml")                                                                             \
    X(example_every_host, "proxy/every-host.yaml")                                                                     \
    X(example_polling, "proxy/polling.yaml")                                                                           \
    X(example_acme_ca, "proxy/acme-ca.yaml")                                                                           \
    X(example_host, "floating-ip/host.yaml")                                                                           \
    X(example_host_hook, "floating-ip/host-hook.yaml")                                                                 \
    X(example_hetzner, "floating-ip/hetzner.yaml")                                                                     \
    X(example_openstack, "floating-ip/openstack.yaml")                                                                 \
    X(example_script, "floating-ip/floating-ip.sh")                                                                    \
    X(example_hetzner_hook, "floating-ip/hooks/hetzner.sh")                                                            \
    X(example_openstack_hook, "floating-ip/hooks/openstack.sh")
#define EMBED(symbol, file)                                                                                            \
    __asm__(".pushsection .rodata\n.global " #symbol "\n" #symbol ":\n.incbin \"" EXAMPLES_DIR "/" file                \
            "\"\n.byte 0\n.popsection");                                                                               \
    extern const char symbol[];
#define FILE_ROW(symbol, file) {file, symbol},

EXAMPLE_FILES(EMBED)

int examples_extract(const char *directory, struct err *err) {
    static const struct {
        const char *name, *text; /* A directory has no text. */
    } entries[] = {{"proxy", NULL}, {"floating-ip", NULL}, {"floating-ip/hooks", NULL}, EXAMPLE_FILES(FILE_ROW)};
    for (size_t i = 0; i < ARRAY_SIZE(entries); i++) {
        char path[PATH_MAX];
        (void)snprintf(path, sizeof path, "%s/%s", directory, entries[i].name);
        if (!entries[i].text && mkdir(path, 0700) != 0) return err_sys(err, errno, "creating %.160s", path);
        if (entries[i].text && whole_file_write(path, 0600, entries[i].text, err)) return err->code;
    }
    return 0;
}

int example_begin(struct example *e, const struct options *o, const char *stack, const char *service) {
    struct service_client *c = &e->client;
    *c = (struct service_client){.o = *o, .stack = stack, .omits_rows = true};
    arena_init(&c->arena, CLIENT_ANSWER_MAX);
    e->project.client = e->up.client = e->owner.client = c;
    e->up.project = e->up.deployment.project = &e->project;
    e->up.ignore_orphans = e->up.is_builtin = true;
    int rc = owner_check_begin(&e->owner);
    if (rc == 0) rc = service_look(c, service, &c->arena, &e->before);
    if (rc || !e->before) return rc;
    const ServiceRow *row = e->before->services[0];
    if (!row->stack || strcmp(row->stack, stack) != 0)
        return err_set(&c->err, ERR_EXISTS, "%s already exists outside the %s stack; remove it with conclave down %s",
                       service, stack, service);
    c->role = row->role;
    rc = owner_check_service(&e->owner, e->before);
    if (rc) return rc;
    e->stored = service_wanted(e->before).spec;
    return 0;
}

const char *example_path(struct example *e, const char *name) {
    char *path = arena_alloc(&e->client.arena, PATH_MAX);
    CHECK(path);
    (void)snprintf(path, PATH_MAX, "%s/%s/%s", e->directory, e->client.stack, name);
    return path;
}

void example_file_add(struct example *e, const char *name) {
    e->project.files.items[e->project.files.count++] = example_path(e, name);
}

int example_path_export(struct example *e, const char *variable, const char *path) {
    char absolute[PATH_MAX];
    if (!realpath(path, absolute)) return err_sys(&e->client.err, errno, "%.160s", path);
    CHECK(setenv(variable, absolute, true) == 0);
    return 0;
}

int example_read(struct example *e, struct compose_service **ret) {
    int rc = project_read_stack(&e->project, (struct stack_texts){0}, PROJECT_DEPLOY);
    if (rc) return rc;
    CHECK(e->project.file.count == 1);
    for (struct stack_value *value = e->project.stack.values; value; value = value->next)
        if (!strncmp(value->source, e->directory, strlen(e->directory))) value->source = "the built-in example";
    *ret = &e->project.file.services[0];
    (*ret)->uncorrected = NULL;
    return e->stored ? 0 : owner_check_stack(&e->owner);
}

int example_deploy(struct example *e) {
    int rc = up_plan(&e->up);
    if (rc == 0 && e->project.file.services[0].spec->n_secrets && (!e->stored || values_differ(&e->up.values)))
        owner_warn_of_tenants(&e->owner);
    if (rc == 0) rc = up_apply(&e->up);
    if (rc == 0) rc = up_await(&e->up);
    return deployment_end(&e->up.deployment, &e->up.waiting, rc);
}

int example_end(struct example *e, int rc) {
    up_done(&e->up);
    project_done(&e->project);
    return service_client_end(&e->client, rc);
}
