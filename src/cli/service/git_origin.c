/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/git_origin.h"

#include <ctype.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "cli/image/words.h"
#include "cli/service/notes/note_filter.h"
#include "cli/service/stack_client.h"
#include "cli/term/confirm.h"
#include "cli/term/program.h"
#include "scheduler/state/services/stacks.h"
#include "wire/utf8.h"

#define LINE_BYTES 8192 /* A URL may contain a long token. */

#define OTHER_APPLICATION                                                                                              \
    "this command affects that stack's services and volumes, so give a different application its own name with -p"

#define GIT(directory, line, ...)                                                                                      \
    program_first_line((const char *const[]){"git", "--no-optional-locks", "-C", directory, __VA_ARGS__, NULL}, line,  \
                       sizeof line)

/* ---- remotes ---- */

/* Removes `part` if the text begins with it. `text` may be NULL. */
static void part_remove(char *text, const char *part) {
    size_t len = strlen(part);
    if (text && !strncmp(text, part, len)) memmove(text, text + len, strlen(text + len) + 1);
}

static void suffix_remove(char *text, const char *suffix) {
    size_t len = strlen(text), cut = strlen(suffix);
    if (len >= cut && !strcmp(text + len - cut, suffix)) text[len - cut] = '\0';
}

/* Some hosting services use a different host or path for SSH than for HTTPS. */
static void variants_remove(char *name) {
    part_remove(name, "ssh.");
    part_remove(name, "altssh.");
    part_remove(name, "www.");
    char *path = strchr(name, '/');
    if (!path) return;
    part_remove(path + 1, "scm/");
    if (strstr(name, "dev.azure.com/") == name) part_remove(path + 1, "v3/");
    part_remove(strstr(path, "/_git/"), "/_git");
}

/* A password may contain unescaped slashes, so everything up to the last @ is dropped. The address of a remote helper,
 * as in ext::COMMAND, can have credentials anywhere. */
bool git_remote_normalize(const char *url, char ret[GIT_REPOSITORY_BYTES]) {
    const char *end = url + strcspn(url, "?#;"), *colon = url + strcspn(url, ":/[@"), *sign = strrchr(url, '@');
    if (!strncmp(colon, "::", 2) || (sign && sign > end)) return false;
    bool has_scheme = !strncmp(colon, "://", 3);
    const char *host = has_scheme ? colon + 3 : url;
    if (sign) host = sign + 1;
    const char *host_end = host + (*host == '[' ? strcspn(host, "]") : 0);
    host_end += strcspn(host_end, ":/");
    const char *path = has_scheme ? host_end + strcspn(host_end, "/") : host_end;
    size_t len = 0;
    for (const char *at = host; at < end && len + 1 < GIT_REPOSITORY_BYTES; at++) {
        if (at >= host_end && at < path) continue; /* the port */
        int c = at == path ? '/' : tolower((unsigned char)*at);
        if (c != '/' || !len || ret[len - 1] != '/') ret[len++] = (char)(c > ' ' && c < 0x7f ? c : '_');
    }
    ret[len] = '\0';
    suffix_remove(ret, "/");
    suffix_remove(ret, ".git");
    suffix_remove(ret, "/");
    variants_remove(ret);
    return *ret != '\0';
}

/* ---- the working tree ---- */

static bool repository_find(const char *directory, char ret[GIT_REPOSITORY_BYTES]) {
    char line[LINE_BYTES], remote[256];
    if (GIT(directory, line, "remote", "get-url", "origin")) return git_remote_normalize(line, ret);
    if (!GIT(directory, remote, "remote")) return false;
    if (*remote) return GIT(directory, line, "remote", "get-url", "--", remote) && git_remote_normalize(line, ret);
    if (!GIT(directory, line, "rev-parse", "--is-shallow-repository") || strcmp(line, "false") != 0) return false;
    if (!GIT(directory, line, "rev-list", "--first-parent", "--max-parents=0", "HEAD")) return false;
    (void)snprintf(ret, GIT_REPOSITORY_BYTES, "local:%.12s", line);
    return true;
}

static const char *directory_of(struct arena *arena, const char *path) {
    return dirname(word_format(arena, "%s", path));
}

/* Returns NULL for the standard input, and for a name that a revision cannot store. */
static const char *directory_in_repository(struct arena *arena, const char *path) {
    char line[REVISION_TEXT_MAX + 1];
    if (!strcmp(path, "-") || !GIT(directory_of(arena, path), line, "rev-parse", "--show-prefix")) return NULL;
    suffix_remove(line, "/");
    return *line ? utf8_repair(word_format(arena, "%s", line)) : ".";
}

struct git_origin git_origin_find(struct arena *arena, const char *path) {
    const char *directory = directory_of(arena, path);
    struct git_origin origin = {0};
    char line[LINE_BYTES];
    if (!GIT(directory, line, "rev-parse", "--git-dir")) return origin;
    if (GIT(directory, line, "rev-parse", "--verify", "HEAD")) origin.commit = arena_strndup(arena, line, strlen(line));
    if (repository_find(directory, line)) origin.repository = arena_strndup(arena, line, strlen(line));
    if (origin.repository) origin.directory = directory_in_repository(arena, path);
    origin.dirty = origin.commit && GIT(directory, line, "status", "--porcelain", "--untracked-files=no") && *line;
    return origin;
}

/* ---- another repository or directory ---- */

/* A deployment from outside any repository must not hide the one before it. */
static const RevisionRow *last_with_repository(const struct stack_ref *stack) {
    StackHistory *history = NULL;
    if (stack_history_get(stack, &stack->client->arena, &history)) return NULL;
    for (size_t i = 0; i < history->n_revisions; i++)
        if (history->revisions[i]->repository) return history->revisions[i];
    return NULL;
}

static bool is_local(const char *repository) {
    return *repository == '/' || !strncmp(repository, "local:", strlen("local:"));
}

/* Omits the suffix "-dirty", and anything that git could take for an option. */
static const char *commit_of(struct arena *arena, const RevisionRow *revision) {
    return word_format(arena, "%.*s", (int)strspn(revision->commit, "0123456789abcdef"), revision->commit);
}

/* A repository without a server changes its name when it is cloned or published, but it keeps its commits. */
static bool is_same(struct arena *arena, const RevisionRow *last, const char *directory, const char *now) {
    char line[LINE_BYTES];
    if (!strcmp(last->repository, now)) return true;
    if (!last->commit || (!is_local(last->repository) && !is_local(now))) return false;
    return GIT(directory, line, "rev-parse", "--quiet", "--verify",
               word_format(arena, "%s^{commit}", commit_of(arena, last)));
}

/* Whether a commit since the last deployment has moved the file out of that deployment's directory. */
static bool has_moved(struct arena *arena, const RevisionRow *last, const char *path) {
    char line[LINE_BYTES]; /* R100 TAB OLD TAB NEW */
    const char *slash = strrchr(path, '/');
    if (!last->commit || !GIT(directory_of(arena, path), line, "-c", "core.quotePath=false", "log", "--follow",
                              "--diff-filter=R", "--name-status", "--format=",
                              word_format(arena, "%s..HEAD", commit_of(arena, last)), "--", slash ? slash + 1 : path))
        return false;
    const char *tab = strchr(line, '\t');
    return tab && !strcmp(dirname(word_format(arena, "%.*s", (int)strcspn(tab + 1, "\t"), tab + 1)), last->directory);
}

/* `is_used`: the file defines this stack, so its directory matters too. */
static int role_check(const struct stack_ref *stack, const char *path, bool is_used) {
    struct service_client *c = stack->client;
    char now[GIT_REPOSITORY_BYTES], question[STACK_NAME_MAX + 32];
    const RevisionRow *last = last_with_repository(stack);
    if (!last || !*last->repository) return 0;
    const char *directory = directory_of(&c->arena, path);
    bool is_known = repository_find(directory, now);
    if (is_known && is_same(&c->arena, last, directory, now)) {
        const char *own = is_used && last->directory ? directory_in_repository(&c->arena, path) : NULL;
        if (!own || !strcmp(own, last->directory) || has_moved(&c->arena, last, path)) return 0;
        service_warn("stack %s was last deployed from the directory '%s' of this git repository, but this file is in "
                     "'%s'; " OTHER_APPLICATION,
                     stack->name, last->directory, own);
    } else {
        service_warn(
            "stack %s was last deployed from the git repository %s, but this file is from %s; " OTHER_APPLICATION,
            stack->name, last->repository, is_known ? now : "no known repository");
    }
    if (c->repository_confirmed || !is_known || !isatty(STDIN_FILENO) || !isatty(STDERR_FILENO)) return 0;
    (void)snprintf(question, sizeof question, "Change stack %s anyway?", stack->name);
    c->repository_confirmed = confirm(question);
    return c->repository_confirmed ? 0 : err_set(&c->err, ERR_EXISTS, "the command was canceled");
}

static int repository_check(struct service_client *c, const char *stack, const char *path, bool is_used) {
    if (c->repository_checked || c->shows_only) return 0;
    c->repository_checked = true;
    int rc = c->roles.count ? 0 : role_check(&(struct stack_ref){c, stack, c->role}, path, is_used);
    for (size_t i = 0; rc == 0 && i < c->roles.count; i++)
        rc = role_check(&(struct stack_ref){c, stack, c->roles.items[i]}, path, is_used);
    return rc;
}

static int repository_check_here(struct service_client *c, const char *stack) {
    if (!stack || c->repository_checked || c->shows_only || !project_usual_file()) return 0;
    const char *selected = c->stack;
    struct project *p = calloc(1, sizeof *p);
    CHECK(p);
    p->client = c;
    c->stack = NULL; /* -p would replace the file's own name. */
    project_read_stack_name(p);
    c->stack = selected;
    bool is_its_stack = p->stack.name && !strcmp(p->stack.name, stack);
    project_done(p);
    free(p);
    if (!is_its_stack && !selected) return 0;
    c->repository_confirmed |= !is_its_stack;
    return repository_check(c, stack, project_usual_file(), is_its_stack);
}

int repository_check_project(const struct project *p, const char *stack) {
    return p->path ? repository_check(p->client, stack, p->path, true) : repository_check_here(p->client, stack);
}

int repository_check_service(struct service_client *c, const ServiceView *view) {
    const struct stack_roles before = c->roles;
    const char *role = view->services[0]->role;
    c->roles = (struct stack_roles){.items = &role, .count = 1};
    int rc = repository_check_here(c, view->services[0]->stack);
    c->roles = before;
    return rc;
}
