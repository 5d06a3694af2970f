/* SPDX-License-Identifier: Apache-2.0
 * The files of an image are a stack of unpacked layers, which overlayfs joins. Each has its own entry in the store:
 *
 *   iDIGEST/stack     an image: the keys of its layers, the lowest first, one on each line
 *   lKEY/rootfs/      what a layer changes in those below it, with the whiteouts of overlayfs
 *   DIGEST/rootfs/    an image without a stack, which is its own only layer; releases up to 0.2.0 made these
 *
 * Those releases find nothing under the first two names, so they pull such an image anew. */
#ifndef CONCLAVE_AGENT_PREPARE_IMAGE_STACK_H
#define CONCLAVE_AGENT_PREPARE_IMAGE_STACK_H

#include "agent/prepare/cache.h"

#define STACK_FILE       "stack"
#define STACK_COUNT      "count" /* in a layer: the number of its files; it may be missing */
#define STACK_ROOT       "rootfs"
#define STACK_OF_IMAGE   'i'
#define STACK_OF_LAYER   'l'
#define STACK_LAYERS_MAX 128 /* as in Docker; the options of a mount must fit into a page */

struct stack {
    size_t count;
    const char *layers[STACK_LAYERS_MAX]; /* the paths of their entries, the lowest first */
};

/* Reads the stack of the image whose entry has this path. Those of its layers lie beside that. */
int stack_load(int dir_fd, const char *image, struct stack *ret, struct err *err);
/* As cache_use, for one image or layer. An entry that has lost its files is discarded, so that it is pulled again. */
bool stack_entry_use(const struct cache *c, const char *key);
/* From now on, this process also counts the files of each layer that it uses, which is too slow for a task's start. */
void stack_verify_layers(void);
/* As cache_use, for an image with all its layers. */
bool stack_use(const struct cache *c, const char *image);
/* Mounts the layers with the directory `upper` on top. `work` is an empty directory beside that. */
int stack_mount(const struct stack *stack, const char *upper, const char *work, const char *target, struct err *err);

#endif
