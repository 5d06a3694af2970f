/* SPDX-License-Identifier: Apache-2.0
 * One pull of an image, for the files that carry it out. Each calls only those below it:
 *
 *   image_store.c      names, locks, attempts
 *   image_registry.c   gets an image from a registry     image_disk.c   gets one from the agent's disk
 *   image_pushed.c     gets one that the cluster keeps
 *   image_credentials.c  decides which credentials skopeo gets
 *   image_layers.c     makes entries of the store from it
 *   image_blobs.c      keeps its downloaded layers for later pulls
 *   image_pull.c       runs the tools
 *
 * The working directory is the pull's own, KEY.tmp in the store. The image arrives there as the OCI layout PULL_LAYOUT.
 * Tools get relative paths only, because they take a colon in a path for the beginning of a tag. */
#ifndef CONCLAVE_AGENT_PREPARE_IMAGE_PULL_H
#define CONCLAVE_AGENT_PREPARE_IMAGE_PULL_H

#include "agent/prepare/attempts.h"
#include "agent/prepare/cache.h"
#include "agent/prepare/image_manifest.h"
#include "agent/prepare/image_stack.h"
#include "agent/prepare/tool.h"
#include "wire/container_values.h"

#define PULL_LAYOUT "layout"
#define PULL_BLOBS  PULL_LAYOUT "/" OCI_BLOBS
#define PULL_IMAGE  "layout:image"     /* with its tag */
#define PULL_SOURCE "oci:layout:image" /* as skopeo names that */

/* Empty files in an entry, for each scope. A confined task cannot use an entry that has only the first. */
#define PULL_MARK_HOST_LOGIN "host-login" /* a pull may have used a login of the agent's user */
#define PULL_MARK_CONFINED   "confined"   /* a confined task has pulled the image itself */

#define DIGEST_HEX(digest) ((digest) + strlen(IMAGE_DIGEST_PREFIX))

struct pull {
    const struct job *job;
    struct cache cache;
    const char *source;     /* in the syntax of skopeo */
    const char *repository; /* the same without tag and digest; NULL: the image is on disk, or pushed */
    const char *path;       /* of an image on disk, without links */
    const char *pin;        /* the digest that it must have, or NULL */
    const char *key, *tmp;  /* of what is wanted */
    bool saves;             /* image_store_save */
    bool has_fallback;      /* a failure is not retried, because the cluster has saved the image */

    char digest[IMAGE_DIGEST_TEXT]; /* that the name has at its source, which may be an index's; "": not known */
    const char *entry;              /* its key in the store, after the digest of the manifest that has really arrived */
    bool verbatim;                  /* the layout has the manifest and the configuration as the source has them */
    bool repaired;                  /* the attempt has failed for a reason that is now gone */
    bool rejected_by_agent;         /* the agent has found that a pushed image cannot fit */

    char *skopeo_env[5]; /* ends with NULL; no other tool gets these variables */

    const char *doing;
    char tool_line[TOOL_LINE_BYTES]; /* the last one that the running tool has logged */
    const char *unsized_source;      /* what is being downloaded, until its size has been looked up; or NULL */
    uint64_t bytes;                  /* in its directory */
    uint64_t grown_ms, measure_ms;   /* monotonic: when that has last changed, and when it is measured next */
};

/* ---- image_registry.c, image_disk.c and image_pushed.c: each uses an entry, and sets `entry` ---- */
int registry_pull(struct pull *p, struct err *err);
/* Implements image_store_save. It sets `digest` instead of `entry`. */
int registry_save(struct pull *p, struct err *err);
/* Tells by its text whether an error of registry_pull may pass. */
enum failure_kind registry_failure(const struct err *err);
int disk_pull(struct pull *p, struct err *err);
int pushed_pull(struct pull *p, struct err *err);

/* ---- image_credentials.c ---- */
/* Sets `skopeo_env`, and creates the files that it names. */
int credentials_offer(struct pull *p, struct err *err);
/* Marks `entry` after a successful pull. Call this before a name leads to the entry. */
int credentials_record(const struct pull *p, struct err *err);

/* ---- image_layers.c ---- */
/* Uses the entry of the layout's manifest with this digest, and makes it if there is none. */
int layers_unpack(struct pull *p, const char *digest, struct err *err);
/* Uses the lowest of these layers, as far as the store has them. The key at each index belongs to that one blob. */
void layers_find_stored(const struct pull *p, const json_t *blobs, struct stack *ret);

/* ---- image_blobs.c: `layers` is an array of descriptors ---- */
/* Puts links to the layers of all images of the scope into the layout, so that skopeo does not download them. */
int blobs_offer(const struct pull *p, struct err *err);
/* Turns the links that this image needs into hard ones, because another pull may evict their entries. */
void blobs_hold(const json_t *layers);
/* Has the entry at this path keep them. Returns whether it kept none before. */
bool blobs_keep(const struct pull *p, const json_t *layers, const char *entry);
/* Forgets those that came from the store, and have been damaged or evicted. Returns whether there were any. */
bool blobs_repair(const struct pull *p, const json_t *layers);

/* ---- image_space.c ---- */
#define UNPACKED_AT_LEAST(blob_bytes) ((blob_bytes) / 10 * 9) /* an uncompressed archive has headers and padding */
/* Waits until so many bytes can be written without touching the agent's reserve. */
int pull_space_require(const struct pull *p, uint64_t bytes, struct err *err);
/* The same for the rest of `unsized_source`, once the disk is low on space. `tls_flag` is for skopeo, or NULL. */
int pull_download_space_require(struct pull *p, const char *tls_flag, struct err *err);

/* ---- image_pull.c ---- */
/* These run skopeo, or any tool, within the store's limits. Its stdout goes into the file `output`. */
int pull_step(struct pull *p, const char *doing, const char *output, const char *const *argv, struct err *err);
int pull_tool(struct pull *p, const char *doing, const char *output, struct tool tool, struct err *err);
/* Measures the pull's directory now. ERR_LIMIT: it has more than the store may hold. */
int pull_size_check(struct pull *p, struct err *err);
enum copy_mode {
    COPY_CONVERTED, /* the image for this processor, in OCI format */
    COPY_VERBATIM,  /* the same in the source's format */
    COPY_TOP_LEVEL, /* verbatim, but of an index only the index, so the digest is the one that the source has */
};
/* Copies an image into the layout, and returns the digest of its manifest there. */
int pull_copy(struct pull *p, const char *source, enum copy_mode mode, char ret[IMAGE_DIGEST_TEXT], struct err *err);
/* Gets only the manifest or index, and its digest. */
int pull_inspect(struct pull *p, const char *source, json_t **ret, char ret_digest[IMAGE_DIGEST_TEXT], struct err *err);

/* A conversion to OCI drops the HEALTHCHECK from an image's configuration. So a task that asks for that needs the file
 * IMAGE_ORIGINAL in the entry. The second function gets it from the source if it is lacking. */
bool pull_lacks_original(const struct pull *p);
int pull_original_get(struct pull *p, const char *source, struct err *err);

/* Tells by its first bytes whether a file is compressed. */
bool pull_is_compressed(const char *file);
int pull_decompress(struct pull *p, const char *from, const char *to, struct err *err);

/* Creates the directories of the layout. */
int pull_layout_create(struct err *err);
/* Returns the path of a blob in the layout. */
const char *pull_blob_of(const json_t *descriptor);
int pull_manifest_load(const char *file, json_t **ret, struct err *err);
int pull_digest_of(const char *file, char ret[IMAGE_DIGEST_TEXT], struct err *err);
/* Makes the blob with this digest the only image of a layout, under the tag of PULL_IMAGE. */
int pull_layout_tag(const char *layout, const char *digest, const char *type, struct err *err);

/* Uses the image that the name `key` leads to, and sets `entry` and `digest`. With `since_ms`, the name must have been
 * confirmed at that wall time or later. */
bool pull_name_use(struct pull *p, const char *key, uint64_t since_ms);
/* Makes the name lead to `entry`, and remember `digest`. */
int pull_name_set(const struct pull *p, const char *key, uint64_t confirmed_ms, struct err *err);
/* Returns the host name of the image's registry, with its port. */
const char *pull_registry(const struct job *job);
/* Returns a sentence that names the registry's rate limit and the remedy. */
const char *pull_limit_text(const struct job *job);
/* Returns the path of an entry's mark in the store. */
const char *pull_mark_path(const struct pull *p, const char *entry, const char *mark);
/* Returns the key of a name in the scope of the pull. */
const char *pull_key(const struct pull *p, const char *text);
/* Returns the name under which the store has this build of the image. */
const char *pull_build_key(const struct pull *p, const char *digest);

#endif
