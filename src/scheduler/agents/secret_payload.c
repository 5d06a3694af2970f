/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/agents/secret_payload.h"

#include <string.h>

#include "base/check.h"
#include "scheduler/node/job_token.h"
#include "wire/secrets/environment.h"
#include "wire/secrets/task_secrets.h"
#include "scheduler/state/batches/environment.h"
#include "wire/executor_info.h"
#include "wire/protobuf.h"
#include "wire/utf8.h"

#define ITEMS_MAX   256
#define ARENA_BYTES (32u << 20)

struct packing {
    const struct state *state;
    const struct keys *keys;
    const char *role;
    struct secret_payload *secrets;
};

static void *memory(struct secret_payload *secrets, size_t size) {
    void *ret = arena_alloc(&secrets->arena, size + 1);
    CHECK(ret);
    return ret;
}

static int value_open(const struct packing *p, const struct task_secret *named, const struct secret *secret,
                      Conclave__Secrets__Item *item, struct err *err) {
    item->directory = item->has_directory = !strcmp(secret->kind, SECRET_KIND_DIRECTORY);
    item->value = (ProtobufCBinaryData){secret_bytes(secret), memory(p->secrets, secret_bytes(secret))};
    if (keys_open(p->keys, secret, item->value.data))
        return err_set(err, ERR_CORRUPT, "The leader cannot decrypt secret %.100s: see conclave status", secret->name);
    if (named->use == ITEM_USE(SEED) ? !item->directory : item->directory && named->use != ITEM_USE(MOUNT))
        return err_set(err, ERR_INVALID, "%.100s is a %s, which this field does not accept", secret->name,
                       secret->kind);
    if (named->use == ITEM_USE(VARIABLE) &&
        (memchr(item->value.data, '\0', item->value.len) || !utf8_text_valid(item->value.data, item->value.len)))
        return err_set(err, ERR_INVALID,
                       "Secret %.100s is not valid UTF-8, so it cannot be used as an environment variable",
                       secret->name);
    return 0;
}

/* Version 0 is the newest. Returns NULL after the payload's first failure. */
static Conclave__Secrets__Item *item_add(const struct packing *p, const struct task_secret *named, uint64_t version) {
    const struct secret *secret = state_secret(p->state, p->role, named->name, version);
    struct secret_payload *secrets = p->secrets;
    Conclave__Secrets__Parcel *m = &secrets->message;
    if (secrets->failure.code) return NULL;
    secrets->bytes += secret ? secret_bytes(secret) : 0;
    if (!secret) {
        (void)err_set(&secrets->failure, ERR_NOT_FOUND, "The secret %.100s was removed", named->name);
    } else if (m->n_items - secrets->inherited == ITEMS_MAX || secrets->bytes > SECRETS_OF_TASK_BYTES) {
        (void)err_set(&secrets->failure, ERR_LIMIT,
                      "A task can have at most %d secrets, with a total size of at most 1,500 KB", ITEMS_MAX);
    } else {
        if (!m->items) m->items = memory(secrets, ITEMS_MAX * sizeof *m->items);
        Conclave__Secrets__Item *item = m->items[m->n_items++] = memory(secrets, sizeof *item);
        conclave__secrets__item__init(item);
        item->use = named->use;
        item->target = (char *)named->target;
        if (value_open(p, named, secret, item, &secrets->failure) == 0) return item;
    }
    return NULL;
}

/* A batch keeps no version of a secret alive, so its tasks get the `newest`. */
static void spec_items_add(const struct packing *p, const Conclave__Services__Spec *spec, bool newest) {
    const Conclave__Services__SecretUse *use;
    for (size_t i = 0; (use = spec_secret(spec, i)); i++) {
        const struct task_secret named = {use->variable ? ITEM_USE(VARIABLE)
                                          : use->seed   ? ITEM_USE(SEED)
                                                        : ITEM_USE(MOUNT),
                                          spec_secret_path(spec, i, memory(p->secrets, SECRET_PATH_BYTES)), use->name};
        Conclave__Secrets__Item *item = item_add(p, &named, newest ? 0 : use->version);
        if (!item) return;
        item->has_uid = use->has_uid, item->uid = use->uid;
        item->has_gid = use->has_gid, item->gid = use->gid;
        item->has_mode = use->mode && secret_mode_read(use->mode, &item->mode);
    }
    if (spec->pull_secret) (void)item_add(p, &(struct task_secret){ITEM_USE(PULL), "", spec->pull_secret}, 0);
}

/* The names that only some tasks have from the masters or their agent. */
static bool is_assigned(const Conclave__Batches__Terms *terms, const char *name) {
    if (terms->spec->n_port_names && !strncmp(name, "PORT", 4))
        return !name[4 + strspn(name + 4, "0123456789")] || !strcmp(name, "PORTS");
    return terms->gang && (!strcmp(name, "RANK") || !strcmp(name, "WORLD_SIZE") || !strcmp(name, "MASTER_ADDR") ||
                           !strcmp(name, "MASTER_PORT"));
}

static bool is_inherited(const Conclave__Batches__Terms *terms, const char *name) {
    for (size_t i = 0; i < terms->spec->n_environment; i++)
        if (!strcmp(terms->spec->environment[i]->key, name)) return false;
    return !environment_is_personal(name) && !is_assigned(terms, name);
}

/* An agent lets each variable replace earlier ones, and those of the task. So these stand before the secrets, and
 * leave out what the task has by itself. */
static void environment_add(const struct packing *p, const struct batch *batch) {
    struct secret_payload *secrets = p->secrets;
    Conclave__Secrets__Parcel *m = &secrets->message;
    struct secret sealed;
    if (!batch_environment(p->state, batch, &sealed)) return;
    size_t len = secret_bytes(&sealed);
    char *text = memory(secrets, len);
    if (keys_open(p->keys, &sealed, (uint8_t *)text) || environment_fault((uint8_t *)text, len)) {
        (void)err_set(&secrets->failure, ERR_CORRUPT,
                      "The leader cannot decrypt the batch's environment: resubmit the batch");
        return;
    }
    m->items = memory(secrets, (ENVIRONMENT_VARIABLES_MAX + ITEMS_MAX) * sizeof *m->items);
    for (char *name = text, *end; name < text + len; name = end + 1) {
        char *value = strchr(name, '=');
        *value++ = '\0';
        end = value + strlen(value);
        if (!is_inherited(batch->parsed, name)) continue;
        Conclave__Secrets__Item *item = m->items[m->n_items++] = memory(secrets, sizeof *item);
        conclave__secrets__item__init(item);
        item->use = ITEM_USE(VARIABLE);
        item->target = name;
        item->value = (ProtobufCBinaryData){(size_t)(end - value), (uint8_t *)value};
    }
    secrets->inherited = m->n_items;
}

/* A custom executor gets its tasks as they are. */
static void task_items_add(const struct packing *p, const struct task *task) {
    const struct bytes packed = task->is_executor ? task_view(task) : task_info(task);
    const Mesos__V1__ExecutorInfo *executor = NULL;
    const Mesos__V1__TaskInfo *info = NULL;
    struct task_secret named;
    if (task->is_executor)
        executor = protobuf_load(&mesos__v1__executor_info__descriptor, packed.data, packed.len, &p->secrets->arena);
    else
        info = protobuf_load(&mesos__v1__task_info__descriptor, packed.data, packed.len, &p->secrets->arena);
    if (!executor && (!info || executor_is_custom(info->executor))) return;
    const Mesos__V1__CommandInfo *command = executor ? executor->command : info->command;
    const Mesos__V1__ContainerInfo *container = executor ? executor->container : info->container;
    for (size_t at = 0; task_secret_next(command, container, &at, &named);)
        (void)item_add(p, &named, 0);
}

bool secret_payload_make(const struct state *state, const struct keys *keys, const struct task *task,
                         const struct version *version, struct secret_payload *ret) {
    const struct batch *batch = task->in_batch ? batch_of_task(state, task) : NULL;
    bool inherits = batch && batch->environment.len;
    /* An agent fails a task whose payload has not come. */
    if (state_secret_count(state) == 0 && !inherits) return false;
    const Conclave__Services__Spec *spec = version ? version->parsed : NULL;
    if (batch) spec = batch->parsed->spec;
    if (spec && !spec_secret(spec, 0) && !spec->pull_secret && !inherits) return false;
    const struct packing p = {state, keys, state_role(state, task_role(task))->name, ret};
    *ret = (struct secret_payload){.message = CONCLAVE__SECRETS__PARCEL__INIT};
    arena_init(&ret->arena, ARENA_BYTES);
    if (inherits) environment_add(&p, batch);
    if (spec)
        spec_items_add(&p, spec, task->in_batch);
    else
        task_items_add(&p, task);
    if (ret->failure.code) ret->message.failure = ret->failure.text;
    ret->message.has_identity = ret->message.identity = batch && batch->identity;
    if (ret->message.n_items || ret->message.failure || ret->message.identity) return true;
    secret_payload_done(ret);
    return false;
}

void secret_payload_token_add(const struct state *state, const struct keys *keys, const struct task *task,
                              struct secret_payload *secrets) {
    char *token = memory(secrets, CREDENTIAL_SECRET_BYTES);
    if (job_token_make(state, keys, task, token) == 0)
        secrets->message.token = token;
    else if (!secrets->message.failure)
        secrets->message.failure =
            (char *)"The leader cannot decrypt the key of the job's identity: resubmit the batch";
}

void secret_payload_for_pull(const struct state *state, const struct keys *keys, const char *role, const char *name,
                             struct secret_payload *ret) {
    *ret = (struct secret_payload){.message = CONCLAVE__SECRETS__PARCEL__INIT};
    arena_init(&ret->arena, ARENA_BYTES);
    if (name)
        (void)item_add(&(struct packing){state, keys, role, ret}, &(struct task_secret){ITEM_USE(PULL), "", name}, 0);
}

void secret_payload_mounts_add(const struct state *state, const char *role, const Conclave__Services__Spec *spec,
                               struct secret_payload *secrets) {
    Conclave__Secrets__Parcel *m = &secrets->message;
    const Conclave__Services__SecretUse *use;
    if (!m->items) m->items = memory(secrets, ITEMS_MAX * sizeof *m->items);
    for (size_t i = 0; m->n_items < ITEMS_MAX && (use = spec_secret(spec, i)); i++) {
        const struct secret *secret = state_secret(state, role, use->name, use->version);
        if (!secret || use->variable || use->seed) continue;
        Conclave__Secrets__Item *item = m->items[m->n_items++] = memory(secrets, sizeof *item);
        conclave__secrets__item__init(item);
        item->use = ITEM_USE(MOUNT);
        item->target = (char *)spec_secret_path(spec, i, memory(secrets, SECRET_PATH_BYTES));
        item->value.data = memory(secrets, 0);
        item->directory = item->has_directory = !strcmp(secret->kind, SECRET_KIND_DIRECTORY);
    }
}

void secret_payload_done(struct secret_payload *secrets) {
    for (size_t i = 0; i < secrets->message.n_items; i++)
        explicit_bzero(secrets->message.items[i]->value.data, secrets->message.items[i]->value.len);
    if (secrets->message.token) explicit_bzero(secrets->message.token, strlen(secrets->message.token));
    arena_done(&secrets->arena);
}

int secret_payload_check(const struct state *state, const char *role, const Mesos__V1__TaskInfo *task,
                         struct err *err) {
    struct task_secret named;
    for (size_t at = 0; task_secret_next(task->command, task->container, &at, &named);) {
        if (!*named.name) return err_set(err, ERR_INVALID, "Task has a 'secret' that does not set 'reference.name'");
        if (!state_secret(state, role, named.name, 0))
            return err_set(err, ERR_INVALID, "Role %.40s has no secret '%.100s': create it with conclave secret set",
                           role, named.name);
    }
    return 0;
}
