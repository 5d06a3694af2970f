/* SPDX-License-Identifier: Apache-2.0
 * The credentials that a pull may use.
 *
 * skopeo runs as the agent's user. It runs the credential helpers that its auth file names, and it falls back to that
 * user's own logins (containers-auth.json(5)). A confined task gets neither: its secret is reduced to `auths`, and
 * skopeo gets a private home directory. */
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/prepare/image_pull.h"
#include "agent/prepare/secret_files.h"
#include "base/array.h"
#include "base/check.h"
#include "base/saved_text.h"
#include "base/files/whole_file.h"

#define CREDENTIALS_BYTES (512u << 10)
#define USER_SETTINGS     ".config/containers"
#define PRIVATE_HOME      "home"                         /* in the pull's directory */
#define PRIVATE_HOME_PATH "/proc/self/cwd/" PRIVATE_HOME /* The real path may contain a colon. */

/* Tools do not inherit HOME, so skopeo looks the directory up in the same way. */
static const char *host_home(void) {
    const struct passwd *user = getpwuid(geteuid());
    return text_of("%s", user ? user->pw_dir : "/");
}

/* ---- the auth file ---- */

/* skopeo ignores the case of keys. The parser's message is omitted, because it quotes the secret. */
static int auths_extract(struct buf *text, struct err *err) {
    json_t *secret = json_loadb((const char *)text->data, text->len, 0, NULL), *kept = json_object();
    if (!json_is_object(secret))
        return err_set(err, ERR_PARSE,
                       "the pull secret is not a JSON object; set it to the file that docker login writes");
    for (void *at = json_object_iter(secret); at; at = json_object_iter_next(secret, at))
        if (!strcasecmp(json_object_iter_key(at), "auths"))
            (void)json_object_set(kept, json_object_iter_key(at), json_object_iter_value(at));
    const char *reduced = json_dumps(kept, JSON_COMPACT);
    buf_clear(text);
    return reduced && buf_append_str(text, reduced) == 0 ? 0 : err_set(err, ERR_NOMEM, "out of memory");
}

/* skopeo accepts neither a byte order mark nor UTF-16, so it gets a cleaned file. If the agent's file cannot be read,
 * skopeo gets its path and reports the error. The path is empty if there are no credentials. */
static int auth_file_make(const struct job *job, const char **ret_path, struct err *err) {
    static char file[CREDENTIALS_BYTES];
    const Conclave__Secrets__Item *own = secret_find(job, ITEM_USE(PULL), "");
    const char *path = job->order->registry_auth;
    struct buf text;
    buf_init(&text, 2 * sizeof file);
    if (own && own->value.len) (void)buf_append(&text, own->value.data, own->value.len);
    if (!own && *path && whole_file_read(path, file, sizeof file, NULL) == 0) (void)buf_append_str(&text, file);
    int rc = saved_text_clean(&text, err) ? err_wrap(err, "the registry's credentials") : 0;
    if (rc == 0 && own && job->order->confined) rc = auths_extract(&text, err);
    if (rc == 0 && (own || text.len)) path = secret_path_make(&(ProtobufCBinaryData){text.len, text.data});
    if (path)
        *ret_path = path;
    else
        rc = err_sys(err, errno, "forwarding registry credentials");
    buf_done(&text);
    return rc;
}

/* ---- the private home directory ---- */

/* Creates a symbolic link in `directory` for each file that matches. It points to `target`, or for NULL to the file. */
static int links_make(const char *pattern, const char *directory, const char *target, struct err *err) {
    glob_t found;
    if (mkdir(directory, 0700) != 0 && errno != EEXIST) return err_sys(err, errno, "creating %s for skopeo", directory);
    if (glob(pattern, GLOB_BRACE, NULL, &found) != 0) return 0;
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < found.gl_pathc; i++) {
        const char *file = found.gl_pathv[i], *name = text_of("%s/%s", directory, basename(file));
        if (symlink(target ? target : file, name) != 0 && errno != EEXIST)
            rc = err_sys(err, errno, "creating %s for skopeo", name);
    }
    globfree(&found);
    return rc;
}

/* The helpers that an operator names in --registry-auth or registries.conf keep their keys in the real home directory.
 * Each is therefore shadowed by a script that restores the environment. The script is in memory, because the work
 * directory may be mounted noexec. */
static int helpers_wrap(const char *search_path, struct err *err) {
    static uint8_t text[] = "#!/bin/sh\nunset HOME XDG_RUNTIME_DIR\nPATH=${PATH#*:}\nexec \"${0##*/}\" \"$@\"\n";
    const char *script = secret_path_make(&(ProtobufCBinaryData){sizeof text - 1, text});
    if (!script) return err_sys(err, errno, "preparing the credential helpers");
    int rc = 0;
    for (char *rest = text_of("%s", search_path); rc == 0 && rest;)
        rc = links_make(text_of("%s/docker-credential-*", strsep(&rest, ":")), PRIVATE_HOME, script, err);
    return rc;
}

/* Mirrors and signature policies contain no credentials, and must apply to confined tasks too. skopeo does not follow
 * a link to the drop-in directory, so each of its files gets one. */
static int settings_link(struct err *err) {
    const char *from = text_of("%s/" USER_SETTINGS, host_home()), *to = PRIVATE_HOME "/" USER_SETTINGS;
    if (mkdir(PRIVATE_HOME "/.config", 0700) != 0 && errno != EEXIST)
        return err_sys(err, errno, "creating a home directory for skopeo");
    int rc = links_make(text_of("%s/{policy.json,registries.conf,registries.d}", from), to, NULL, err);
    if (rc) return rc;
    return links_make(text_of("%s/registries.conf.d/*", from), text_of("%s/registries.conf.d", to), NULL, err);
}

int credentials_offer(struct pull *p, struct err *err) {
    const char *auth_file = "", *search_path = getenv("PATH");
    size_t count = 0;
    CHECK(search_path); /* Every order sets it. */
    memset(p->skopeo_env, 0, sizeof p->skopeo_env);
    int rc = auth_file_make(p->job, &auth_file, err);
    if (rc) return rc;
    if (*auth_file) p->skopeo_env[count++] = text_of("REGISTRY_AUTH_FILE=%s", auth_file);
    if (!p->job->order->confined) return 0;
    p->skopeo_env[count++] = text_of("HOME=" PRIVATE_HOME_PATH);
    p->skopeo_env[count++] = text_of("XDG_RUNTIME_DIR=" PRIVATE_HOME_PATH);
    p->skopeo_env[count] = text_of("PATH=" PRIVATE_HOME_PATH ":%s", search_path);
    rc = helpers_wrap(search_path, err);
    return rc ? rc : settings_link(err);
}

/* ---- cached images ---- */

static bool host_is_logged_in(const char *registry) {
    static char text[CREDENTIALS_BYTES];
    const char *home = host_home();
    const char *const files[] = {text_of("/run/containers/%u/auth.json", (unsigned)getuid()),
                                 text_of("%s/" USER_SETTINGS "/auth.json", home),
                                 text_of("%s/.docker/config.json", home), text_of("%s/.dockercfg", home)};
    for (size_t i = 0; i < ARRAY_SIZE(files); i++)
        if (whole_file_read(files[i], text, sizeof text, NULL) == 0 && strstr(text, registry)) return true;
    return false;
}

int credentials_record(const struct pull *p, struct err *err) {
    bool confined = p->job->order->confined;
    if (!confined && !host_is_logged_in(pull_registry(p->job))) return 0;
    const char *mark = pull_mark_path(p, p->entry, confined ? PULL_MARK_CONFINED : PULL_MARK_HOST_LOGIN);
    if (mknodat(p->cache.dir_fd, mark, S_IFREG | 0600, 0) == 0 || errno == EEXIST) return 0;
    return err_sys(err, errno, "recording who may use the image");
}
