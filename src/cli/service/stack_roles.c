/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/stack_roles.h"

#include <string.h>

#include "base/check.h"
#include "conclave/admin.pb-c.h"
#include "wire/rights.h"

static struct stack_roles roles_new(struct service_client *c, size_t most) {
    const struct stack_roles ret = {.items = arena_alloc(&c->arena, (most + 1) * sizeof *ret.items)};
    CHECK(ret.items);
    return ret;
}

static void role_add(struct service_client *c, struct stack_roles *roles, const char *role) {
    if (stack_roles_have(roles, role)) return;
    roles->items[roles->count] = arena_strndup(&c->arena, role, strlen(role));
    CHECK(roles->items[roles->count]);
    roles->count++;
}

/* Leaves only the stack's own services, of whichever roles the caller sees. */
static int members_get(struct service_client *c, const char *stack, ServiceView **ret) {
    size_t kept = 0;
    c->roles = (struct stack_roles){0};
    int rc = services_of_source(c, stack, ret);
    if (rc) return rc;
    for (size_t i = 0; i < (*ret)->n_services; i++)
        if ((*ret)->services[i]->stack) (*ret)->services[kept++] = (*ret)->services[i];
    (*ret)->n_services = kept;
    return 0;
}

/* If the masters do not say, the caller counts as an administrator, for whom the least is taken for granted. */
static struct caller caller_ask(struct service_client *c) {
    const Conclave__Admin__Principal *self = NULL;
    struct caller ret = caller_unchecked;
    if (service_get(c, API(get_current_user, &self))) return ret;
    if (self->rights) caller_init(&ret, "", self->rights);
    return ret;
}

int stack_roles_of_name(struct service_client *c, const char *stack) {
    ServiceView *all = NULL;
    int rc = members_get(c, stack, &all);
    if (rc) return rc;
    struct stack_roles seen = roles_new(c, all->n_services), own = roles_new(c, all->n_services);
    for (size_t i = 0; i < all->n_services; i++)
        role_add(c, &seen, all->services[i]->role);
    const struct caller caller = seen.count > 1 ? caller_ask(c) : caller_unchecked;
    for (size_t i = 0; i < seen.count; i++)
        if (caller_runs(&caller, seen.items[i], NULL)) role_add(c, &own, seen.items[i]);
    c->roles = own.count ? own : seen;
    if (c->roles.count < 2) return 0;
    return err_set(&c->err, ERR_EXISTS, "roles %.40s and %.40s both have a stack named %.63s; select one with --role",
                   c->roles.items[0], c->roles.items[1], stack);
}

static const char *role_now(const ServiceView *all, const char *service) {
    for (size_t i = 0; i < all->n_services; i++)
        if (!strcmp(all->services[i]->name, service)) return all->services[i]->role;
    return "*";
}

static bool has_members(const ServiceView *all, const struct stack_roles *roles) {
    for (size_t i = 0; i < all->n_services; i++)
        if (stack_roles_have(roles, all->services[i]->role)) return true;
    return false;
}

int stack_roles_of_file(struct service_client *c, const struct compose_file *file) {
    struct stack_roles roles = roles_new(c, file->count), others = roles_new(c, file->count);
    ServiceView *all = NULL;
    bool unnamed = false;
    if (c->role) role_add(c, &roles, c->role);
    for (size_t i = 0; !c->role && i < file->count; i++) {
        if (file->services[i].role) role_add(c, &roles, file->services[i].role);
        unnamed |= !file->services[i].role;
    }
    int rc = unnamed ? members_get(c, file->name, &all) : 0;
    for (size_t i = 0; all && rc == 0 && i < file->count; i++) {
        const char *role = file->services[i].role ? NULL : role_now(all, file->services[i].name);
        if (role && !stack_roles_have(&roles, role)) role_add(c, strcmp(role, "*") ? &others : &roles, role);
    }
    const struct caller caller = others.count ? caller_ask(c) : caller_unchecked;
    bool has_choice = caller_runs(&caller, "*", NULL), has_own = others.count && has_members(all, &roles);
    for (size_t i = 0; i < others.count; i++) {
        if (has_choice && (!caller_runs(&caller, others.items[i], NULL) || (c->shows_only && has_own))) continue;
        role_add(c, &roles, others.items[i]);
        if (has_choice) roles.assumed = others.items[i];
    }
    if (roles.count == 0) role_add(c, &roles, "*");
    c->roles = roles;
    return rc;
}

int stack_roles_sure(struct service_client *c, const char *stack) {
    if (!c->roles.assumed) return 0;
    return err_set(&c->err, ERR_EXISTS,
                   "role %.40s already has a stack %.40s with the same service names, and the file does not set "
                   "x-role; specify the role with --role",
                   c->roles.assumed, stack);
}

int stack_roles_visible(struct service_client *c, const char *stack) {
    const struct stack_roles named = c->role ? (struct stack_roles){.items = &c->role, .count = 1} : c->roles;
    /* A file without a role also ends up in the default role once its stack has been removed. */
    if (named.count == 0 || (!c->role && stack_roles_have(&named, "*"))) return 0;
    const struct caller caller = caller_ask(c);
    for (size_t i = 0; i < named.count; i++)
        if (caller_views_role(&caller, named.items[i]) || caller_runs(&caller, named.items[i], NULL)) return 0;
    return err_set(&c->err, ERR_FORBIDDEN,
                   "cannot change stack %.63s: you have no permissions in role %.60s; check your user with conclave "
                   "user show",
                   stack, named.items[0]);
}
