/* SPDX-License-Identifier: Apache-2.0
 * Reads Compose files. As a stack they mean what Docker Compose means; docs/COMPOSE.md lists where a plain file
 * differs. The result is services as the cluster keeps them, so the masters never read these files. No I/O: variables
 * and files come through callbacks.
 *
 *   load.c        reads the files, and follows extends and include
 *   interpolate.c, dotenv.c, merge.c   variables, and what a later file does to an earlier one
 *   spelling.c    gives equivalent values one spelling
 *   keys.c        has a row for each key of the Compose specification, with its reader
 *   reader.h      is what those readers share
 *   plain.c       takes the place of keys.c for a plain file, whose services have the form of an HTTP body */
#ifndef CONCLAVE_SERVICES_COMPOSE_STACK_H
#define CONCLAVE_SERVICES_COMPOSE_STACK_H

#include "services/body/compose.h"

#define STACK_REMARKS_MAX 200 /* mistakes, and as many notes */

#define STACK_HOME_PATH "/run/conclave-home" /* of the volume that keeps two services on one machine */

struct stack_entry {
    enum { STACK_FILE, STACK_DIRECTORY, STACK_OTHER } kind;
    unsigned mode;
};

struct stack_host {
    void *arg;
    const char *(*variable)(void *arg, const char *name); /* of the caller's environment; NULL: it is not set */
    /* Appends the bytes of a file. ERR_NOT_FOUND: there is none. */
    int (*file)(void *arg, const char *path, struct buf *ret, struct err *err);
    /* Says what a path leads to, or ERR_NOT_FOUND. Unless `names` is NULL, it gets those in a directory, sorted, with a
     * NUL after each. May be NULL. */
    int (*stat)(void *arg, const char *path, struct stack_entry *ret, struct buf *names, struct err *err);
    /* Appends an existing path with all symbolic links resolved, or the target of a dangling link. Returns false if
     * there is neither. May be NULL. */
    bool (*resolve)(void *arg, const char *path, struct buf *ret);
};

struct stack_texts {
    const char *const *items;
    size_t count;
};

enum stack_mode {
    STACK_MODE_STACK,
    STACK_MODE_PLAIN,      /* the first of `files`, with the .env beside it; `name_only` is all else that counts */
    STACK_MODE_PLAIN_TRIAL /* tells whether that would succeed if no variable and no env_file were missing */
};

enum stack_use {                   /* how the cluster uses the name of a relative mount */
                 STACK_USE_DATA,   /* a volume exists, or a deployed service is going to create it */
                 STACK_USE_OLDER,  /* a service that was created below feature level 4 mounts it */
                 STACK_USE_CONFIG, /* a deployed service mounts it as a config */
                 STACK_USE_NESTED  /* a deployed service mounts a subpath of it */
};

struct stack_cluster { /* a cluster at feature level 4 or later */
    void *arg;
    bool (*uses)(void *arg, const char *name, enum stack_use use);
    /* Returns the value of this deploy label in any deployed service of the stack, or NULL. Optional. */
    const char *(*label)(void *arg, const char *key);
};

/* What the command line asks for. */
struct stack_request {
    enum stack_mode mode;
    const char *name;              /* -p, or NULL */
    const char *directory;         /* the current one; absolute */
    const char *project_directory; /* for relative paths, .env and the name; NULL: that of the first file */
    bool as_compose;               /* `conclave compose`: search parent directories, and allow no enabled service */
    struct stack_texts files;      /* none: COMPOSE_FILE, or the usual file of `directory` and its override file */
    struct stack_texts env_files;  /* none: .env beside the first file */
    struct stack_texts profiles;   /* none: COMPOSE_PROFILES */
    struct stack_texts services;   /* none: all that the profiles enable */
    struct stack_extras *extras;   /* extras.h, or NULL */
    bool name_only;                /* only the stack's name is read, or the names of a plain file's services */
    const struct stack_cluster *cluster; /* NULL: the result uses nothing that requires feature level 4 */
    bool uncorrected;   /* read the files as release 0.3.0 did, to recognize the services that it stored */
    bool strict_mounts; /* has_unset_mount is a mistake */
    bool build;         /* a service that has `image` beside `build` is built too */
    bool docker_images; /* `build` and `pull_policy` have their full Compose meaning, for `conclave compose` */
};

struct stack_cause { /* one of the places that a note is about */
    struct stack_cause *next;
    uint64_t hash; /* independent of line numbers and of the checkout's location */
};

/* The clusters to which a note applies. IPv6 refers to the setting public_ipv6_addresses. */
enum stack_note_scope { STACK_NOTE_ALWAYS, STACK_NOTE_WITHOUT_IPV6, STACK_NOTE_WITH_IPV6 };

struct stack_remark {
    struct stack_remark *next;
    const char *file;
    unsigned line;    /* 0: it is about the whole file */
    const char *text; /* begins with the key */
    struct stack_cause *causes;
    enum stack_note_scope scope;
};

struct stack_remarks { /* by file and line; those of a plain file in the order in which they were found */
    struct stack_remark *first;
    size_t count;
};

#define BACKUP_SCHEDULE_MAX 200 /* bytes */
#define BACKUP_KEEP_MAX     1000
#define BACKUP_PAUSE_MAX_MS 3600000

struct stack_backup { /* the key x-backup */
    bool is_set, enabled;
    const char *schedule;        /* NULL: not given */
    uint64_t keep, max_pause_ms; /* 0: not given */
    const char *fault;           /* why the key or some of its options are ignored, or NULL */
    bool is_lenient;             /* version 0.5.0 ignored this value, so a failed snapshot must not fail `up` */
};

struct stack_volume { /* a named volume that some service mounts */
    struct stack_volume *next;
    const char *key, *name;     /* in the file, and in the cluster */
    bool external;              /* it must exist already */
    bool declared;              /* in the top-level volumes section */
    struct stack_backup backup; /* its own key, completed from the top-level one */
};

struct stack_value { /* a secret or a config whose bytes the files have, or what lies beside them */
    struct stack_value *next;
    const char *name, *kind; /* in the cluster */
    const char *source;      /* for people */
    ProtobufCBinaryData bytes;
    uint32_t mode;
    const struct tree_item *item; /* its first relative mount, or NULL */
    bool written;                 /* one of those is writable */
    bool nested;                  /* its volume has subpaths, so edits are applied per file */
};

struct build_secret {
    const char *id;
    const char *file; /* or NULL, if the secret has a `value` */
    const char *value;
};

struct build_link { /* an additional context of the form service:KEY */
    const char *name, *key;
};

struct stack_build {               /* the key `build` of a service; paths are absolute */
    const char *name;              /* of the image in the cluster, as NAME:TAG */
    const char *instead_of;        /* the service's `image`, or NULL */
    bool wanted;                   /* Otherwise that is pulled, and the members below need docker_images. */
    const char *fault;             /* why a build that is not wanted is impossible, or NULL */
    const char *local_name;        /* what Compose calls the image: `image`, or STACK-SERVICE */
    const char *context;           /* a directory, or a URL that the builder fetches */
    const char *dockerfile;        /* NULL: the builder's default */
    const char *dockerfile_inline; /* or NULL */
    const char **options;          /* words that Docker, Podman and Buildah all take */
    size_t n_options;
    const char **engine_options; /* for Docker only */
    size_t n_engine_options;
    const char **tags; /* for the builder's own image store */
    size_t n_tags;
    const struct build_secret **secrets;
    size_t n_secrets;
    const struct build_link **links;
    size_t n_links;
    const struct scope *variables; /* private */
    bool pull;                     /* always pull the base images */
};

struct stack { /* a plain file has only `file`, `backup`, `mistakes` and `err` */
    const char *name;
    const char *first_file;
    struct compose_file file;   /* the services that the profiles enable, under their names in the cluster */
    bool *chosen;               /* for each: it was named, or one that was named depends on it, or none was named */
    const char **files;         /* for each: where it is defined */
    const struct tree *defined; /* all services of the files */
    struct stack_volume *volumes;
    struct stack_value *values;
    struct stack_backup backup;
    struct stack_remarks mistakes, notes;
    bool needs_cluster;   /* the result may depend on stack_request.cluster */
    bool corrected;       /* or on stack_request.uncorrected */
    bool has_unset_mount; /* a mount source has an unset variable, and is not a declared volume */
    struct err err;       /* counts the mistakes, or says what has ended the reading of a plain file */
    struct arena arena;   /* holds all of this */
};

/* Returns 0, or the code of ret->err, which is ERR_PARSE for mistakes. Either way the result is filled in, and needs
 * stack_done. */
int stack_read(const struct stack_request *request, const struct stack_host *host, struct stack *ret);
void stack_done(struct stack *stack);
struct stack_value *stack_value_find(const struct stack *stack, const char *name); /* or NULL */
/* Tells whether the files have this service, whether or not a profile enables it. */
bool stack_has_key(const struct stack *stack, const char *key);
/* Returns a variable of the .env files that apply to the build, or NULL. */
const char *stack_build_variable(const struct stack_build *build, const char *name);
/* Returns PULL_POLICY_UNSET for an interval or an unknown name. */
enum pull_policy pull_policy_named(const char *name);

/* Appends a file that a plain file names, as saved_text.h makes it. A relative path begins in the directory of
 * `file`. */
int stack_plain_file_append(const struct stack_host *host, const char *file, const char *path, struct buf *ret,
                            struct err *err);

/* The names under which Compose looks for a file, and for the one that overrides it. NULL ends each list. */
extern const char *const stack_usual_files[], *const stack_override_files[];

/* Writes the name in the cluster of a stack's service: "shop" and "Mail.Out" give "shop-mail-out". */
void stack_service_name(const char *stack, const char *key, char ret[SERVICE_NAME_MAX + 1]);

#endif
