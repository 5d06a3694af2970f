/* SPDX-License-Identifier: Apache-2.0 */
#include "registration.h"

#include <pwd.h>
#include <unistd.h>

#include "messages.h"

void registration_init(struct registration *r) {
    *r = (struct registration){.info = message_new(), .id = message_new(), .constraints = message_new()};
}

void registration_done(struct registration *r) {
    buf_done(&r->info);
    buf_done(&r->id);
    buf_done(&r->constraints);
    id_set_clear(&r->suppressed);
}

static void message_replace(struct buf *message, struct span with) {
    buf_clear(message);
    pb_copy(message, with, 0);
}

static void role_set(struct registration *r, struct span role, bool suppressed) {
    if (suppressed)
        id_set_add(&r->suppressed, role, (struct span){0});
    else
        id_set_remove(&r->suppressed, role);
}

static void roles_set(struct registration *r, struct span message, uint32_t number, bool suppressed) {
    for (struct span role; pb_next(&message, number, &role);)
        role_set(r, role, suppressed);
}

void registration_set_id(struct registration *r, struct span id) {
    message_replace(&r->id, pb_get(id, ONLY_FIELD).len ? id : (struct span){0});
}

static void update(struct registration *r, struct span body) {
    message_replace(&r->info, pb_get(body, SUBSCRIBE_INFO));
    message_replace(&r->constraints, pb_get(body, SUBSCRIBE_CONSTRAINTS));
    id_set_clear(&r->suppressed);
    roles_set(r, body, SUBSCRIBE_SUPPRESSED, true);
}

void registration_set(struct registration *r, struct span subscribe) {
    update(r, subscribe);
    registration_set_id(r, pb_get(span_of_buf(&r->info), INFO_ID));
}

bool registration_has_capability(const struct registration *r, uint64_t capability) {
    for (struct span rest = span_of_buf(&r->info), one; pb_next(&rest, INFO_CAPABILITIES, &one);)
        if (pb_number(one, ONLY_FIELD) == capability) return true;
    return false;
}

/* Returns the framework's roles in the form of a SUPPRESS body. */
static struct buf own_roles(const struct registration *r) {
    struct buf roles = message_new();
    struct span info = span_of_buf(&r->info), role = pb_get(info, INFO_ROLE);
    if (!registration_has_capability(r, CAPABILITY_MULTI_ROLE))
        pb_put(&roles, ONLY_FIELD, role.len ? role : span_of_text("*"));
    while (pb_next(&info, INFO_ROLES, &role))
        pb_put(&roles, ONLY_FIELD, role);
    return roles;
}

static bool roles_contain(struct span roles, struct span wanted) {
    for (struct span role; pb_next(&roles, ONLY_FIELD, &role);)
        if (span_equal(role, wanted)) return true;
    return false;
}

/* The master ignores a call that names a foreign role, but it would refuse a SUBSCRIBE that does. */
static void suppress(struct registration *r, struct span named, bool suppressed) {
    struct buf own = own_roles(r);
    bool valid = true;
    for (struct span rest = named, role; valid && pb_next(&rest, ONLY_FIELD, &role);)
        valid = roles_contain(span_of_buf(&own), role);
    if (valid) roles_set(r, named.len ? named : span_of_buf(&own), ONLY_FIELD, suppressed);
    buf_done(&own);
}

bool registration_is_changed_by(struct span call) {
    uint64_t type = call_type_of(call);
    return type == CALL_SUPPRESS || type == CALL_REVIVE || type == CALL_UPDATE_FRAMEWORK;
}

void registration_apply(struct registration *r, struct span call) {
    if (call_type_of(call) == CALL_UPDATE_FRAMEWORK)
        update(r, call_body(call));
    else if (registration_is_changed_by(call))
        suppress(r, call_body(call), call_type_of(call) == CALL_SUPPRESS);
}

static struct span unless_empty(const struct buf *message) {
    return message->len ? span_of_buf(message) : (struct span){0};
}

static void info_put(struct buf *out, struct span info, struct span id) {
    struct span user = pb_get(info, INFO_USER), host = pb_get(info, INFO_HOSTNAME);
    struct passwd entry, *found = NULL;
    char strings[4096], host_name[256] = "";
    if (user.len == 0 && getpwuid_r(getuid(), &entry, strings, sizeof strings, &found) == 0 && found)
        user = span_of_text(found->pw_name);
    if (host.len == 0 && gethostname(host_name, sizeof host_name - 1) == 0) host = span_of_text(host_name);
    size_t start = out->len;
    pb_copy(out, info, PB_BIT(INFO_USER) | PB_BIT(INFO_ID) | PB_BIT(INFO_HOSTNAME));
    pb_put(out, INFO_USER, user);
    pb_put(out, INFO_ID, id);
    pb_put(out, INFO_HOSTNAME, host);
    pb_wrap(out, start, SUBSCRIBE_INFO);
}

struct buf registration_subscribe_call(const struct registration *r) {
    struct buf call = message_new();
    info_put(&call, span_of_buf(&r->info), unless_empty(&r->id));
    id_set_put(&r->suppressed, &call, SUBSCRIBE_SUPPRESSED);
    pb_put(&call, SUBSCRIBE_CONSTRAINTS, unless_empty(&r->constraints));
    call_wrap(&call, CALL_SUBSCRIBE);
    pb_put(&call, CALL_FRAMEWORK_ID, unless_empty(&r->id));
    call.failed |= r->info.failed || r->id.failed || r->constraints.failed;
    return call;
}

void registration_complete(const struct registration *r, struct buf *call) {
    if (call_type_of(span_of_buf(call)) == CALL_UPDATE_FRAMEWORK) {
        struct span body = call_body(span_of_buf(call)), info = pb_get(body, SUBSCRIBE_INFO);
        struct buf whole = message_new();
        info_put(&whole, info, pb_get(info, INFO_ID));
        pb_copy(&whole, body, PB_BIT(SUBSCRIBE_INFO));
        call_wrap(&whole, CALL_UPDATE_FRAMEWORK);
        buf_done(call);
        *call = whole;
    }
    if (!pb_get(span_of_buf(call), CALL_FRAMEWORK_ID).data) pb_put(call, CALL_FRAMEWORK_ID, unless_empty(&r->id));
}
