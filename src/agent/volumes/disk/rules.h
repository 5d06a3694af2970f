/* SPDX-License-Identifier: Apache-2.0
 * The rules of named volumes on an agent: what a mark says, which condition a directory is in, and what a launch or an
 * order may do with it. No rule makes a directory for a volume that has had one. Pure. */
#ifndef CONCLAVE_AGENT_VOLUMES_DISK_RULES_H
#define CONCLAVE_AGENT_VOLUMES_DISK_RULES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "agent/common/sealed.h"
#include "base/err.h"
#include "conclave/link.pb-c.h"
#include "wire/names.h"
#include "wire/container_values.h"

#define VOLUME_NAME_BYTES 201
#define MARK_MAGIC        0x4d534e43u /* "CNSM" */
#define MARK_FIXED_BYTES  (SEALED_HEAD + 73)
#define MARK_BYTES_MAX    (MARK_FIXED_BYTES + ID_BYTES_MAX)

#define FOUND(condition) CONCLAVE__LOG__VOLUME_FOUND__CONDITION__##condition
#define EXPECT(what)     CONCLAVE__LINK__VOLUME_USE__EXPECT__##what

/* Tells one directory from every other. The stamp is an extended attribute, so it survives a copy that keeps those.
 * The numbers serve where the file system has no such attributes. No device number is among them, as it may change. */
struct directory_identity {
    uint8_t stamp[16]; /* all zero: it has none */
    uint64_t inode, inode_generation, born_ns;
};

enum mark_phase {
    MARK_KEPT = 1, /* the volume's current replica */
    MARK_ARRIVED,  /* a move has fetched it, and nothing has used it yet */
    MARK_MOVED     /* it was sealed: a move has put another replica into use */
};

struct volume_mark {
    enum mark_phase phase;
    uint8_t id[16];
    uint64_t generation;
    uint64_t moved_to;                   /* of MARK_MOVED: the generation of the replica that took its place */
    struct directory_identity directory; /* that got the mark */
    char role[ID_BYTES_MAX + 1];
};

enum volume_entry { ENTRY_NONE, ENTRY_EMPTY, ENTRY_FILLED, ENTRY_OTHER /* a file or a link */ };

struct volume_state { /* what is on the disk */
    enum volume_entry entry;
    struct directory_identity directory;
    bool marked;
    struct volume_mark mark; /* A damaged one is KEPT, and otherwise zero, so it fits no directory. */
    bool unwritten;          /* it is a placeholder: made for a read-only mount, and never mounted read-write */
};

struct volume_precondition { /* what a launch or an order requires to be on the disk */
    int expect;              /* a VolumeUse.Expect (see link.proto); 0: the cluster does not keep the volume */
    const uint8_t *id;
    uint64_t generation;
};

enum volume_verdict {
    VOLUME_USE,  /* as it is */
    VOLUME_MAKE, /* a new directory */
    VOLUME_MARK, /* the directory gets the precondition's mark, as KEPT */
    VOLUME_IS_MISSING,
    VOLUME_IS_REPLACED,
    VOLUME_IS_ANOTHER, /* it has another mark or generation */
    VOLUME_IS_UNUSED_REPLICA,
    VOLUME_IS_MOVED,
    VOLUME_IS_NO_DIRECTORY,
    VOLUME_IS_IN_TRANSFER /* no rule gives this; the caller knows it */
};

/* Returns the length of the file. */
size_t volume_mark_encode(const struct volume_mark *mark, uint8_t ret[MARK_BYTES_MAX]);
/* ERR_CORRUPT. */
int volume_mark_decode(const uint8_t *file, size_t len, struct volume_mark *ret, struct err *err);

bool directory_is(const struct directory_identity *found, const struct directory_identity *noted);
bool volume_has_directory(const struct volume_state *s);
/* Whether the directory is a placeholder, and so has no files but those of an image. */
bool volume_is_placeholder(const struct volume_state *s);
bool volume_has_mark(const struct volume_state *s, const uint8_t id[16], uint64_t generation);
/* Returns a VolumeFound.Condition (log.proto explains each), or 0 if there is neither a mark nor a directory. */
int volume_condition(const struct volume_state *s);

enum volume_verdict volume_judge(const struct volume_state *s, const struct volume_precondition *expected);
/* Whether the order to seal applies, and has not been carried out. */
bool volume_needs_seal(const struct volume_state *s, const uint8_t id[16], uint64_t new_generation);
/* Whether the order to remove applies. It spares a later replica, which a move has brought while the order still
 * stood. */
bool volume_needs_removal(const struct volume_state *s, const uint8_t id[16], uint64_t generation);
/* Whether a replica with this mark may be put in its place without losing anything. */
bool volume_is_replaceable(const struct volume_state *s, const uint8_t id[16]);

/* What is wrong with the directory, as in "is missing", for a verdict from VOLUME_IS_MISSING on. */
const char *volume_verdict_text(enum volume_verdict verdict);

struct volume_names {
    const char *name, *host, *path;
};
/* Says what is wrong and what to do. */
void volume_refusal(enum volume_verdict verdict, const struct volume_names *names, char *ret, size_t size);

/* Whether a task that was launched without a writer's name is a copy of `writer`, which is "SERVICE.SLOT". */
bool task_is_of_writer(const char *task_id, const char *writer);
/* Undoes task_id_encode for the directory of a role. It fails for a name that was cut. */
bool role_of_directory(const char *directory, char ret[ID_BYTES_MAX + 1]);

#endif
