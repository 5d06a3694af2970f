/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/access/user_import.h"

#include <stdio.h>

#include "base/files/whole_file.h"
#include "cli/access/commands.h"
#include "cli/access/user.h"
#include "scheduler/state/principals.h"
#include "wire/json.h"

#define FILE_BYTES   (1u << 20)
#define SECRET_LEAST 20 /* characters; a shorter secret could be guessed from its fast hash */

static int lines_parse(char *text, struct arena *arena, Mesos__V1__Credentials *ret, struct err *err) {
    mesos__v1__credentials__init(ret);
    ret->credentials = arena_alloc(arena, STATE_PRINCIPALS_MAX * sizeof *ret->credentials);
    for (unsigned number = 1; text; number++) {
        char *rest, *name = strtok_r(strsep(&text, "\n"), " \t\r", &rest);
        if (!name) continue;
        Mesos__V1__Credential *c = arena_alloc(arena, sizeof *c);
        if (!c || !ret->credentials || ret->n_credentials == STATE_PRINCIPALS_MAX)
            return err_set(err, ERR_LIMIT, "the file has too many lines");
        mesos__v1__credential__init(c);
        c->principal = name;
        c->secret = strtok_r(NULL, " \t\r", &rest);
        if (!c->secret || strtok_r(NULL, " \t\r", &rest))
            return err_set(err, ERR_PARSE, "line %u must contain a name and a secret", number);
        ret->credentials[ret->n_credentials++] = c;
    }
    return 0;
}

static int names_check(const Mesos__V1__Credentials *all, struct err *err) {
    if (all->n_credentials == 0 || all->n_credentials > STATE_PRINCIPALS_MAX)
        return err_set(err, ERR_PARSE, "the file must contain 1 to %d credentials", STATE_PRINCIPALS_MAX);
    for (size_t i = 0; i < all->n_credentials; i++) {
        const char *name = all->credentials[i]->principal;
        if (!principal_name_valid(name))
            return err_set(err, ERR_PARSE,
                           "the name in credential %zu must be 1 to 64 characters (letters, digits and . _ @ -)",
                           i + 1);
        for (size_t k = 0; k < i; k++)
            if (!strcmp(name, all->credentials[k]->principal))
                return err_set(err, ERR_PARSE, "credentials %zu and %zu have the same name", k + 1, i + 1);
    }
    return 0;
}

int credentials_file_parse(char *text, struct arena *arena, Mesos__V1__Credentials **ret, struct err *err) {
    ProtobufCMessage *message = NULL;
    if (text[strspn(text, " \t\r\n")] == '{') {
        if (json_parse(&mesos__v1__credentials__descriptor, (const uint8_t *)text, strlen(text), arena, &message, NULL))
            return err_set(err, ERR_PARSE,
                           "expected JSON in the form {\"credentials\": [{\"principal\": NAME, \"secret\": SECRET}]}");
        *ret = (Mesos__V1__Credentials *)message;
        return names_check(*ret, err);
    }
    *ret = arena_alloc(arena, sizeof **ret);
    int rc = *ret ? lines_parse(text, arena, *ret, err) : err_set(err, ERR_NOMEM, "out of memory");
    return rc ? rc : names_check(*ret, err);
}

int user_import_one(const struct options *o, const Mesos__V1__Credential *c, const char *rights, struct err *err) {
    char secret[CREDENTIAL_SECRET_BYTES];
    bool kept = c->secret && strlen(c->secret) >= SECRET_LEAST && strlen(c->secret) < sizeof secret;
    int rc = kept ? user_add(o, c->principal, "framework", rights, c->secret, 0, err)
                  : user_create(o, c->principal, "framework", rights, secret, err);
    if (rc) return rc;
    if (kept)
        fprintf(stderr, "Imported %s with the existing secret as its API token.\n", c->principal);
    else
        fprintf(stderr, "The existing secret for %s was rejected because it is not %d to %zu characters long.\n",
                c->principal, SECRET_LEAST, sizeof secret - 1);
    if (!kept) user_secret_print(o, c->principal, secret);
    return 0;
}

/* A principal that exists is left alone, so that an import can be repeated after a failure. */
static int import_all(const struct options *o, const Mesos__V1__Credentials *all, const char *rights) {
    struct err err = {0};
    int status = 0;
    for (size_t i = 0; i < all->n_credentials && (!status || err.code == ERR_EXISTS); i++)
        if (user_import_one(o, all->credentials[i], rights, &err)) status = fail(&err);
    return status;
}

CLI_COMMAND("user", "import", user_import_main, "FILE [RIGHT...]", .help = "import users from a Mesos credentials file",
            .about = "All imported users receive the same permissions. Secrets shorter than 20 characters are replaced "
                     "with new\nAPI tokens, which are printed.\n" RIGHTS);
int user_import_main(int argc, char **argv) {
    static char text[FILE_BYTES];
    struct options o = {0};
    const struct flag table[] = {OPTION_FLAGS(o), {0}};
    char rights[RIGHTS_BYTES];
    Mesos__V1__Credentials *all = NULL;
    struct arena arena;
    struct err err = {0};
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    const char *path = argv[rest++];
    if (user_rights_join(argc - rest, argv + rest, rights, &err)) return fail(&err);
    if (whole_file_read(path, text, sizeof text, &err)) return fail(&err);
    arena_init(&arena, (size_t)16 * FILE_BYTES);
    int rc = credentials_file_parse(text, &arena, &all, &err);
    if (rc) (void)err_wrap(&err, "%.100s", path);
    code = rc ? fail(&err) : import_all(&o, all, rights);
    arena_done(&arena);
    return code;
}
