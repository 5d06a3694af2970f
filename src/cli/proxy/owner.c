/* SPDX-License-Identifier: Apache-2.0
 * Checks who is behind the services, secrets, images and volumes that the built-in stacks would use. See
 * services/spec/authority.h for the rule. Masters record the authors from feature level 6. For older objects, they are
 * inferred from the audit log and from histories. */
#include <string.h>

#include "cli/image/push.h"
#include "cli/proxy/proxy.h"
#include "cli/service/secret_client.h"
#include "cli/service/stack_client.h"
#include "cli/service/volume_find.h"
#include "services/spec/authority.h"
#include "wire/pushed_image.h"

typedef Conclave__Admin__Principal User;

struct object {
    const char *kind, *name, *role;
    uint64_t wall_ms; /* when it was written */
};

/* Returns false if the caller may not list the users. */
static bool users_read(struct owner_check *o) {
    struct service_client *c = o->client;
    if (!o->users && service_get(c, API(list_users, &o->users)) == ERR_FORBIDDEN && c->shows_only) {
        c->err = (struct err){0};
        return false;
    }
    return o->users != NULL;
}

/* Older masters have no such check, and would reject the argument. They are recognized by a missing field. */
int owner_check_begin(struct owner_check *o) {
    if (!o->adopts) return 0;
    if (!users_read(o)) return o->client->err.code;
    o->client->adopts = o->users->has_tenant_left_wall_ms;
    return 0;
}

static int refuse(const struct owner_check *o, const struct object *object, const char *how, const char *user) {
    return err_set(
        &o->client->err, ERR_EXISTS,
        "%s %.40s %s user '%.40s' (role %.24s), who has no admin, root or host permission; review it, then remove "
        "it or pass --adopt",
        object->kind, object->name, how, user, object->role);
}

static int author_check(const struct owner_check *o, const struct object *object, const char *author) {
    if (!author || author_has_full_access(author)) return 0;
    for (size_t i = 0; i < o->users->n_principals; i++) {
        const User *user = o->users->principals[i];
        if (strcmp(user->name, author) != 0) continue;
        return rights_are_privileged(user->rights, object->role) ? 0 : refuse(o, object, "comes from", author);
    }
    return refuse(o, object, "comes from the removed", author);
}

/* Returns a user who is a tenant of the role and existed at `wall_ms`, or NULL. */
static const User *tenant_find(const struct owner_check *o, const char *role, uint64_t wall_ms) {
    for (size_t i = 0; i < o->users->n_principals; i++) {
        const User *user = o->users->principals[i];
        if (user->created_wall_ms <= wall_ms && rights_make_tenant(user->rights, role)) return user;
    }
    return NULL;
}

/* A tenant can push its name out of every history, so a missing author counts only if no tenant can have been it. */
static int unknown_author_check(const struct owner_check *o, const struct object *object) {
    const User *tenant = tenant_find(o, object->role, object->wall_ms);
    if (tenant) return refuse(o, object, "may come from", tenant->name);
    if (strcmp(object->role, "*") != 0 || o->users->tenant_left_wall_ms < object->wall_ms) return 0;
    return err_set(
        &o->client->err, ERR_EXISTS,
        "%s %.40s may come from a former user of role * who had no admin, root or host permission; review it, "
        "then remove it or pass --adopt",
        object->kind, object->name);
}

/* Checks an object without a recorded author. The audit entry of the command that wrote it has the same time. */
static int audited_author_check(struct owner_check *o, const struct object *object, const char *action) {
    const Conclave__Admin__Audit *audit = NULL;
    bool has_author = false;
    int rc = 0;
    if (!users_read(o) || service_get(o->client, API(get_audit_log, &audit))) return o->client->err.code;
    for (size_t i = 0; rc == 0 && i < audit->n_entries; i++) {
        const Conclave__Admin__AuditEntry *entry = audit->entries[i];
        if (entry->wall_ms != object->wall_ms || strcmp(entry->action, action) != 0) continue;
        has_author = true;
        rc = author_check(o, object, entry->principal);
    }
    return rc || has_author ? rc : unknown_author_check(o, object);
}

/* An administrator who restarts or edits a tenant's service becomes the author of a version with the tenant's content,
 * so the whole history counts. A stop does not change that content. */
int owner_check_service(struct owner_check *o, const ServiceView *view) {
    const ServiceRow *row = view->services[0];
    const VersionRow *wanted = service_version(view, row->version);
    if (o->adopts || !wanted || spec_is_privileged(wanted->stored)) return 0;
    const struct object object = {"service", row->name, row->role, wanted->created_wall_ms};
    if (!users_read(o)) {
        if (o->client->err.code) return o->client->err.code;
        if (wanted->user && author_has_full_access(wanted->user)) return 0;
        return err_set(&o->client->err, ERR_EXISTS,
                       "service %.40s comes from user '%.40s' (role %.24s), and only an administrator can check that "
                       "user's permissions; pass --adopt to trust it",
                       row->name, wanted->user ? wanted->user : "unknown", row->role);
    }
    int rc = wanted->user ? author_check(o, &object, wanted->user) : 0;
    for (size_t i = 0; rc == 0 && i < view->n_versions; i++)
        rc = author_check(o, &object, view->versions[i]->user);
    for (size_t i = 0; rc == 0 && i < view->n_changes; i++)
        if (strcmp(view->changes[i]->action, "stop") != 0) rc = author_check(o, &object, view->changes[i]->user);
    return rc || wanted->user ? rc : unknown_author_check(o, &object);
}

int owner_check_stack(struct owner_check *o) {
    struct service_client *c = o->client;
    ServiceView *members = NULL;
    if (o->adopts) return 0;
    int rc = services_of_source(c, c->stack, &members);
    for (size_t i = 0; rc == 0 && i < members->n_services; i++) {
        ServiceView *view = NULL;
        if (strcmp(members->services[i]->role, owner_role(o)) != 0) continue;
        rc = service_look(c, members->services[i]->name, &c->arena, &view);
        if (rc == 0 && view) rc = owner_check_service(o, view);
    }
    return rc;
}

int owner_check_secret(struct owner_check *o, const char *name, uint64_t deployed_version) {
    struct service_client *c = o->client;
    Conclave__Secrets__Secrets *found = NULL;
    if (o->adopts) return 0;
    int rc = secrets_get(c, owner_role(o), name, &found);
    if (rc == ERR_NOT_FOUND) c->err = (struct err){0};
    if (rc) return rc == ERR_NOT_FOUND ? 0 : rc;
    if (!found->n_secrets || found->secrets[0]->version == deployed_version) return 0;
    const Conclave__Secrets__Secret *secret = found->secrets[0];
    const struct object object = {"secret", name, owner_role(o), secret->created_wall_ms};
    if (!secret->author) return audited_author_check(o, &object, "secret_set");
    return secret->privileged ? 0 : refuse(o, &object, "comes from", secret->author);
}

int owner_check_image(struct owner_check *o, const char *image) {
    struct service_client *c = o->client;
    const Conclave__Images__Images *list = NULL;
    const Conclave__Images__Image *tagged = NULL;
    struct pushed_reference reference;
    if (o->adopts || !image_is_pushed(image) || !pushed_reference_read(image, &reference) || *reference.digest)
        return 0;
    int rc =
        images_ask(&c->o, API(list_images, &list, .role = owner_role(o), .name = reference.name), &c->arena, &c->err);
    if (rc) return rc;
    for (size_t i = 0; i < list->n_images; i++)
        if (!tagged || list->images[i]->pushed_wall_ms >= tagged->pushed_wall_ms) tagged = list->images[i];
    if (!tagged) return 0;
    const struct object object = {"image", tagged->name, owner_role(o), tagged->pushed_wall_ms};
    if (!tagged->author) return audited_author_check(o, &object, "image_put");
    return tagged->privileged ? 0 : refuse(o, &object, "comes from", tagged->author);
}

/* Returns the user who last deployed the stack, or NULL if that is not recorded or the stack was gone at `wall_ms`. */
static const char *last_deployer(const struct owner_check *o, uint64_t wall_ms) {
    struct service_client *c = o->client;
    StackHistory *history = NULL;
    int rc = stack_history_get(&(struct stack_ref){c, c->stack, owner_role(o)}, &c->arena, &history);
    c->err = (struct err){0};
    if (rc || (history->has_removed_wall_ms && history->removed_wall_ms < wall_ms)) return NULL;
    for (size_t i = 0; i < history->n_revisions; i++)
        if (history->revisions[i]->n_services && history->revisions[i]->user) return history->revisions[i]->user;
    return NULL;
}

/* Tenants cannot change a cluster-wide volume. For any other, the history of the removed stack decides. */
int owner_check_volume(struct owner_check *o, const char *name) {
    struct service_client *c = o->client;
    VolumeList *list = NULL;
    if (o->adopts) return 0;
    int rc = volumes_get(c, &(struct volume_query){.name = name, .role = owner_role(o)}, &c->arena, &list);
    if (rc == ERR_INCOMPATIBLE) c->err = (struct err){0};
    if (rc) return rc == ERR_INCOMPATIBLE ? 0 : rc;
    for (size_t i = 0; rc == 0 && i < list->n_volumes; i++) {
        const VolumeRow *volume = list->volumes[i];
        const struct object object = {"volume", name, owner_role(o), volume->created_wall_ms};
        if (!strcmp(volume->state, "removing") || volume->cluster_wide) continue;
        if (!users_read(o)) return c->err.code;
        const char *deployer = last_deployer(o, object.wall_ms);
        rc = deployer ? author_check(o, &object, deployer) : unknown_author_check(o, &object);
    }
    return rc;
}

bool owner_role_is_shared(struct owner_check *o) {
    return users_read(o) && (o->users->tenant_left_wall_ms || tenant_find(o, owner_role(o), UINT64_MAX));
}

void owner_warn_of_tenants(struct owner_check *o) {
    const struct err before = o->client->err;
    const User *tenant = users_read(o) ? tenant_find(o, owner_role(o), UINT64_MAX) : NULL;
    if (tenant)
        service_warn("user '%s' can run services in role %s, and can therefore read the secrets and volumes of the %s "
                     "stack; give that user a different role",
                     tenant->name, owner_role(o), o->client->stack);
    o->client->err = before;
}
