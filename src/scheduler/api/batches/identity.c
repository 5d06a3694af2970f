/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/batches/identity.h"

#include <string.h>

#include "scheduler/node/job_token.h"
#include "services/spec/authority.h"
#include "services/spec/spec_container.h"
#include "services/spec/spec_defaults.h"
#include "services/spec/spec_options.h"
#include "services/spec/spec_task.h"
#include "wire/container_request.h"
#include "wire/task_container.h"
#include "wire/uri.h"

#define TASK_ARENA_BYTES (8u << 20)

typedef Conclave__Services__Spec Spec;

enum job_identity identity_choose(const struct state *state, const struct compose_batch *batch) {
    enum job_identity identity = batch->identity ? batch->identity : role_job_identity(state, batch->role);
    return identity >= JOB_IDENTITY_JOB ? identity : JOB_IDENTITY_UNSET;
}

int identity_key_add(struct compose_batch *batch, struct arena *arena, struct err *err) {
    const ProtobufCBinaryData given = batch->environment;
    uint8_t *entries = arena_alloc(arena, JOB_KEY_ENTRY_BYTES + given.len);
    if (!entries) return err_set(err, ERR_LIMIT, "The request body is too large");
    job_key_generate((char *)entries);
    if (given.len) {
        memcpy(entries + JOB_KEY_ENTRY_BYTES, given.data, given.len);
        explicit_bzero(given.data, given.len);
    }
    batch->environment = (ProtobufCBinaryData){JOB_KEY_ENTRY_BYTES + given.len, entries};
    return 0;
}

/* ---- defaults ---- */

/* A container cannot submit a command that runs on a host, and sbatch cannot name an image. So such a command runs in
 * a container like the parent's. */
static void container_inherit(const Spec *parent, Spec *child) {
    child->image = parent->image;
    if (!child->pull_secret) child->pull_secret = parent->pull_secret;
    if (!child->n_volumes) {
        child->volumes = parent->volumes;
        child->n_volumes = parent->n_volumes;
    }
    if (!child->n_parameters) {
        child->parameters = parent->parameters;
        child->n_parameters = parent->n_parameters;
    }
    child->has_image_defaults = child->image_defaults = true;
}

void child_defaults_set(const struct state *state, const struct batch *batch, struct compose_batch *b) {
    const Spec *parent = batch->parsed->spec;
    Spec *child = b->terms.spec;
    if (!b->role) b->role = batch_role(state, batch);
    if (parent->image && !child->image) container_inherit(parent, child);
    if (!child->user && parent->user && (!child->image || strcmp(parent->user, "root") != 0))
        child->user = parent->user;
    if (!child->network_mode && child->image && spec_network(parent))
        child->network_mode = (char *)spec_network(parent);
}

/* ---- limits: each function names what the child has beyond the parent, or returns NULL ---- */

static bool text_equals(const char *a, const char *b) {
    return a && b ? !strcmp(a, b) : a == b;
}

/* A confined task counts as root in its container, and so does an image that chooses its own user. */
static const char *account_excess(const Spec *parent, const Spec *child) {
    bool names_user = parent->user && strcmp(parent->user, "root") != 0;
    if (names_user && !text_equals(parent->user, child->user)) return "another user";
    if (strcmp(spec_account(child), spec_account(parent)) != 0) return "another user";
    if (child->n_parameters && strcmp(spec_account(parent), "root") != 0) return "Docker parameters";
    return NULL;
}

static bool uses_secret(const Spec *spec, const char *name) {
    const Conclave__Services__SecretUse *use;
    for (size_t i = 0; (use = spec_secret(spec, i)); i++)
        if (!strcmp(use->name, name)) return true;
    return false;
}

/* A secret may be the API token of a user. A task cannot read its pull secret, so that is not enough to mount it. */
static const char *secret_excess(const Spec *parent, const Spec *child) {
    const Conclave__Services__SecretUse *use;
    for (size_t i = 0; (use = spec_secret(child, i)); i++)
        if (!uses_secret(parent, use->name)) return "a secret or config that the job does not have";
    if (child->pull_secret && !text_equals(child->pull_secret, parent->pull_secret) &&
        !uses_secret(parent, child->pull_secret))
        return "a pull secret that the job does not have";
    return NULL;
}

static bool mounts_host_path(const struct container_request *r, const struct container_volume *wanted) {
    for (const struct container_volume *v = r->volumes; v < r->volumes + r->volume_n; v++)
        if (v->kind == VOLUME_HOST && !strcmp(v->source, wanted->source) && (wanted->read_only || !v->read_only))
            return true;
    return false;
}

/* The parent has an image, so it reaches only those files of its host that it mounts. */
static const char *host_file_excess(const struct container_request *parent, const struct container_request *child,
                                    const Mesos__V1__CommandInfo *command) {
    struct uri uri;
    if (!child->image) return "a command without an image";
    if (image_disk_path(child->image) && strcmp(child->image, parent->image) != 0)
        return "an image from the agent's disk";
    for (const struct container_volume *v = child->volumes; v < child->volumes + child->volume_n; v++)
        if (v->kind == VOLUME_HOST && !mounts_host_path(parent, v))
            return "a host path that the job does not mount in the same way";
    for (size_t i = 0; i < command->n_uris; i++)
        if (uri_read(command->uris[i], &uri, NULL) != 0 || uri.source != URI_NETWORK)
            return "a file from the agent's disk";
    return NULL;
}

/* A command without an image has these limits only if it asks for them. */
static const char *privilege_excess(const struct container_request *parent, const struct container_request *child) {
    bool parent_is_bounded = parent->image || parent->capabilities_set;
    bool child_is_bounded = child->image || child->capabilities_set;
    if (parent_is_bounded && (!child_is_bounded || (child->bounding & ~parent->bounding)))
        return "a capability that the job has dropped";
    if (child->granted & ~parent->granted) return "a capability that the job does not have";
    if (parent->no_new_privs && !child->no_new_privs) return "new privileges, which the job has disabled";
    if (parent->image && child->no_apparmor && !parent->no_apparmor) return "AppArmor disabled";
    if (parent->network && !text_equals(child->network, parent->network) && !text_equals(child->network, NETWORK_NONE))
        return "another network";
    return NULL;
}

static const Mesos__V1__TaskInfo *task_make(const Spec *spec, const struct policy *policy, struct arena *arena) {
    const struct task_recipe recipe = {
        .spec = spec, .policy = policy, .name = "", .task_id = "", .agent_id = "", .taken = &policy->need.amounts};
    return spec_task(&recipe, arena);
}

/* Compares the tasks that the specifications make, because several keys can have the same effect. */
static const char *container_excess(const struct batch *batch, const Spec *spec) {
    const char *excess = "an invalid container";
    struct container_request parent, child;
    struct policy policy;
    struct arena arena;
    if (spec_read(spec, &policy, NULL)) return excess;
    arena_init(&arena, TASK_ARENA_BYTES);
    const Mesos__V1__TaskInfo *own = task_make(batch->parsed->spec, &batch->policy, &arena);
    const Mesos__V1__TaskInfo *task = task_make(spec, &policy, &arena);
    if (container_request_read(own->container, &parent, NULL) == 0 &&
        container_request_read(task->container, &child, NULL) == 0) {
        excess = container_needs_host(&child);
        if (!excess && parent.image) excess = host_file_excess(&parent, &child, task->command);
        if (!excess) excess = privilege_excess(&parent, &child);
        bool parent_is_root = !strcmp(spec_account(batch->parsed->spec), "root");
        if (!excess && !parent_is_root && container_counts_as_root(&child, task->command))
            excess = "a setting that amounts to root";
    }
    arena_done(&arena);
    policy_done(&policy);
    return excess;
}

static const char *spec_excess(const struct batch *batch, const Spec *child) {
    const Spec *parent = batch->parsed->spec;
    if (child->host) return "x-host";
    if (child->all_networks) return "x-all-networks";
    if (child->n_socket_families) return "x-socket-families";
    if (parent->confined && !child->confined) return "x-confined: false";
    const char *excess = spec_options_need_host(child);
    if (!excess) excess = account_excess(parent, child);
    if (!excess) excess = secret_excess(parent, child);
    return excess ? excess : container_excess(batch, child);
}

int child_check(const struct state *state, const struct batch *parent, const struct compose_batch *child,
                struct err *err) {
    const char *excess = strcmp(child->role, batch_role(state, parent)) ? "another role" : NULL;
    if (!excess) excess = spec_excess(parent, child->terms.spec);
    if (!excess) return 0;
    return err_set(err, ERR_FORBIDDEN,
                   "A batch that a job submits cannot have %s: remove that setting, or submit the batch as a user",
                   excess);
}
