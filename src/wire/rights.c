/* SPDX-License-Identifier: Apache-2.0 */
#include "wire/rights.h"

#include <stdio.h>
#include <string.h>

#include "wire/names.h"

#define NAME_LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._@-"
#define BIT(name)    (1u << RIGHT_##name)

const struct caller caller_unchecked = {.rights = "admin", .granted = ~BIT(NONE)};

const char *right_name(enum right right) {
    static const char names[][10] = {"", "", "view ROLE", "view", "run", "host", "operate", "admin", "logs"};
    return names[right];
}

bool principal_name_valid(const char *name) {
    size_t len = strspn(name, NAME_LETTERS);
    return len > 0 && len <= PRINCIPAL_NAME_MAX && !name[len] && *name != '-';
}

const char *job_identity_name(enum job_identity identity) {
    static const char names[][8] = {"", "none", "job", "submit"};
    return names[identity];
}

enum job_identity job_identity_parse(const char *name) {
    for (enum job_identity identity = JOB_IDENTITY_NONE; name && identity <= JOB_IDENTITY_SUBMIT; identity++)
        if (!strcmp(name, job_identity_name(identity))) return identity;
    return JOB_IDENTITY_UNSET;
}

/* ---- the text ---- */

struct word {
    const char *text;
    size_t len;
};

struct grant { /* one element of a list; a word that is missing is empty */
    struct word verb, role, as, user, surplus;
};

static bool word_equals(struct word a, struct word b) {
    return a.len == b.len && !memcmp(a.text, b.text, a.len);
}

static bool word_is(struct word word, const char *text) {
    return word_equals(word, (struct word){text, strlen(text)});
}

static bool word_passes(struct word word, bool (*valid)(const char *text)) {
    char text[ID_BYTES_MAX + 1] = "";
    return word.len < sizeof text && valid(memcpy(text, word.text, word.len));
}

static bool grant_next(const char **at, struct grant *ret) {
    struct word *const words[] = {&ret->verb, &ret->role, &ret->as, &ret->user, &ret->surplus};
    *at += strspn(*at, "; ");
    if (!**at) return false;
    for (size_t i = 0; i < sizeof words / sizeof *words; i++) {
        *at += strspn(*at, " ");
        *words[i] = (struct word){*at, strcspn(*at, "; ")};
        *at += words[i]->len;
    }
    return true;
}

static bool is_in_images(const struct grant *g) {
    return word_is(g->as, "in") && word_is(g->user, "images");
}

/* Returns the bits of enum right that it gives, or 0 if it is malformed. Its user is not looked at. */
static unsigned grant_bits(const struct grant *g) {
    if (word_is(g->verb, "run")) {
        bool whole = g->role.len && !g->surplus.len && (!g->as.len || word_is(g->as, "as") || is_in_images(g));
        return whole ? BIT(RUN) | BIT(LOGS) | BIT(VIEW_OWN) : 0;
    }
    if (word_is(g->verb, "view") && !g->as.len) return BIT(VIEW_OWN) | (g->role.len ? 0 : BIT(VIEW));
    if (word_is(g->verb, "logs") && !g->as.len) return BIT(LOGS) | BIT(VIEW_OWN) | (g->role.len ? 0 : BIT(VIEW));
    if (g->role.len) return 0;
    if (word_is(g->verb, "operate")) return BIT(OPERATE) | BIT(VIEW) | BIT(VIEW_OWN);
    if (word_is(g->verb, "host")) return BIT(HOST);
    return word_is(g->verb, "admin") ? caller_unchecked.granted : 0;
}

static bool grant_matches(const struct grant *held, const struct grant *named) {
    return word_equals(held->verb, named->verb) && word_equals(held->role, named->role) &&
           (!named->user.len || (word_equals(held->as, named->as) && word_equals(held->user, named->user)));
}

static bool rights_hold(const char *rights, const struct grant *named) {
    for (struct grant held; grant_next(&rights, &held);)
        if (grant_matches(&held, named)) return true;
    return false;
}

/* ---- changes ---- */

static int grant_add(char rights[RIGHTS_BYTES], const struct grant *g, struct err *err) {
    size_t len = strlen(rights);
    if (word_is(g->verb, "run") && !g->user.len)
        return err_set(err, ERR_INVALID,
                       "Incomplete run permission: use 'run ROLE as USER,...' or 'run ROLE in images'");
    if (rights_hold(rights, g)) return 0;
    int n = snprintf(rights + len, RIGHTS_BYTES - len, "%s%.*s%s%.*s%s%.*s", len ? "; " : "", (int)g->verb.len,
                     g->verb.text, g->role.len ? " " : "", (int)g->role.len, g->role.text,
                     !g->user.len      ? ""
                     : is_in_images(g) ? " in "
                                       : " as ",
                     (int)g->user.len, g->user.text);
    if (len + (size_t)n < RIGHTS_BYTES) return 0;
    return err_set(err, ERR_LIMIT,
                   "The permissions exceed %d bytes: grant a parent role instead of several child roles",
                   RIGHTS_BYTES - 1);
}

static int grant_remove(char rights[RIGHTS_BYTES], const struct grant *g, struct err *err) {
    char kept[RIGHTS_BYTES] = "";
    const char *at = rights;
    if (!rights_hold(rights, g))
        return err_set(err, ERR_NOT_FOUND,
                       "The user does not have the permission '%.*s': list permissions with conclave user ls",
                       (int)strcspn(g->verb.text, ";"), g->verb.text);
    for (struct grant held; grant_next(&at, &held);)
        if (!grant_matches(&held, g)) (void)grant_add(kept, &held, NULL);
    memcpy(rights, kept, sizeof kept);
    return 0;
}

static int malformed(const struct grant *g, struct err *err) {
    size_t len = strcspn(g->verb.text, ";");
    return err_set(err, ERR_INVALID,
                   "Invalid permission '%.*s': use admin, operate, host, view, 'view ROLE', logs, 'logs ROLE', "
                   "'run ROLE in images' or 'run ROLE as USER,...'",
                   (int)(len < 60 ? len : 60), g->verb.text);
}

/* Calls `change` for each right of the list, and for each user of a right to run. */
static int rights_change(char rights[RIGHTS_BYTES], const char *list,
                         int (*change)(char rights[RIGHTS_BYTES], const struct grant *g, struct err *err),
                         struct err *err) {
    int rc = 0;
    for (struct grant g; rc == 0 && grant_next(&list, &g);) {
        const char *end = g.user.text + g.user.len;
        if (!grant_bits(&g) || (g.role.len && !word_passes(g.role, role_valid))) return malformed(&g, err);
        for (; rc == 0 && g.user.text <= end; g.user.text += g.user.len + 1) {
            g.user.len = strcspn(g.user.text, ",; ");
            if (g.as.len && !word_passes(g.user, principal_name_valid)) return malformed(&g, err);
            rc = change(rights, &g, err);
        }
    }
    return rc;
}

int rights_grant(char rights[RIGHTS_BYTES], const char *list, struct err *err) {
    return rights_change(rights, list, grant_add, err);
}

int rights_revoke(char rights[RIGHTS_BYTES], const char *list, struct err *err) {
    return rights_change(rights, list, grant_remove, err);
}

bool rights_valid(const char *rights) {
    char stored[RIGHTS_BYTES] = "";
    return rights_grant(stored, rights, NULL) == 0 && !strcmp(stored, rights);
}

bool rights_kept(const char *before, const char *now) {
    if (!strcmp(before, now)) return true;
    for (struct grant g; grant_next(&before, &g);)
        if (!rights_hold(now, &g)) return false;
    return true;
}

bool rights_confine(const char *rights) {
    for (struct grant g; grant_next(&rights, &g);)
        if (is_in_images(&g)) return true;
    return false;
}

bool rights_have_logs(const char *rights) {
    for (struct grant g; grant_next(&rights, &g);)
        if (word_is(g.verb, "logs")) return true;
    return false;
}

bool rights_next_run_role(const char **rights, char ret[RIGHTS_BYTES]) {
    for (struct grant g; grant_next(rights, &g);) {
        if (!word_is(g.verb, "run") || g.role.len >= RIGHTS_BYTES) continue;
        memcpy(ret, g.role.text, g.role.len);
        ret[g.role.len] = '\0';
        return true;
    }
    return false;
}

/* ---- decisions ---- */

static void text_copy_bounded(char *ret, size_t size, const char *text) {
    size_t len = strnlen(text, size - 1);
    memcpy(ret, text, len);
    ret[len] = '\0';
}

void caller_init(struct caller *ret, const char *name, const char *rights) {
    text_copy_bounded(ret->name, sizeof ret->name, name);
    text_copy_bounded(ret->rights, sizeof ret->rights, rights);
    ret->granted = 0;
    ret->job = (struct caller_job){0};
    for (struct grant g; grant_next(&rights, &g);)
        ret->granted |= grant_bits(&g);
}

void caller_init_job(struct caller *ret, const char *name, const struct caller_job *job) {
    caller_init(ret, name, "");
    ret->granted = BIT(RUN) | BIT(LOGS) | BIT(VIEW_OWN);
    ret->job = *job;
}

bool caller_may(const struct caller *caller, enum right right) {
    return right == RIGHT_ANYBODY || (caller->granted >> right & 1);
}

/* `as` and `user` are the two words behind the role, or both NULL for any. */
static bool role_granted(const char *rights, const char *verb, const char *role, const char *as, const char *user) {
    for (struct grant g; grant_next(&rights, &g);) {
        bool covers = !strncmp(role, g.role.text, g.role.len) && (!role[g.role.len] || role[g.role.len] == '/');
        if (!g.role.len && word_is(g.verb, "logs")) covers = true;
        if (covers && word_is(g.verb, verb) && (!user || (word_is(g.as, as) && word_is(g.user, user)))) return true;
    }
    return false;
}

bool caller_reads_role_logs(const struct caller *caller, const char *role) {
    return caller_may(caller, RIGHT_LOGS) && role_granted(caller->rights, "logs", role, NULL, NULL);
}

bool caller_views_role(const struct caller *caller, const char *role) {
    return caller_may(caller, RIGHT_VIEW) || role_granted(caller->rights, "view", role, NULL, NULL) ||
           caller_reads_role_logs(caller, role);
}

bool caller_runs(const struct caller *caller, const char *role, const char *user) {
    return caller_may(caller, RIGHT_ADMIN) || role_granted(caller->rights, "run", role, "as", user);
}

bool caller_runs_images(const struct caller *caller, const char *role) {
    return caller_runs(caller, role, "root") || role_granted(caller->rights, "run", role, "in", "images");
}
