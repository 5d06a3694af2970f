/* SPDX-License-Identifier: Apache-2.0
 * What must hold of exclusive copies. It is judged in true time from the processes on the hosts, whatever the log says.
 *
 *   one_exclusive_copy  A copy starts only when no other of its slot runs, and a run when no other of its job does.
 *   fence_grows         It has a higher fence than each one that has run there before.
 *   lease-lost          A restart of its agent, or a change of leader, does not restart it (exclusive_scenes.c).
 *   unsettled           After healing, and after the loss of its machine, it runs again (exclusive_owner.c). */
#include <string.h>

#include "base/check.h"
#include "exclusive.h"

struct holder *holder_new(struct cluster *c, const struct instance *task) {
    struct exclusive *all = c->world->exclusive;
    const char *id = task->key.task_id;
    CHECK(all != NULL && all->count < EXCLUSIVE_MAX);
    struct holder *holder = &all->holders[all->count++];
    *holder = (struct holder){.fence = task->key.launch.index};
    snprintf(holder->id, sizeof holder->id, "%s", id);
    const char *end = strncmp(id, "lock.", 5) == 0 ? strrchr(id, '.') : strchr(id, '.');
    snprintf(holder->of, sizeof holder->of, "%.*s", (int)(end - id), id);
    return holder;
}

uint64_t holder_start(struct machine *m, struct holder *holder) {
    struct cluster *c = m->h->c;
    struct exclusive *all = c->world->exclusive;
    cluster_say(c, m->h, "exclusive copy %s runs", holder->id);
    for (const struct holder *other = all->holders; other < all->holders + all->count; other++) {
        if (other->on == NULL || strcmp(other->of, holder->of) != 0) continue;
        if (other->runs)
            cluster_red(c, "one_exclusive_copy", "%s starts on %s while %s runs on %s", holder->id, m->h->name,
                        other->id, other->on->h->name);
        else if (other->fence >= holder->fence)
            cluster_red(c, "fence_grows", "%s starts after %s, and has no higher fence", holder->id, other->id);
    }
    holder->on = m;
    holder->runs = true;
    all->starts++;
    if (strcmp(holder->of, "sweep") == 0) return rng_between(&c->rng, 1, 9000);
    return c->world->calm || rng_below(&c->rng, 6) > 0 ? 0 : rng_between(&c->rng, 1, 5000);
}

const struct holder *holder_running(const struct cluster *c, unsigned *ret_count) {
    const struct exclusive *all = c->world->exclusive;
    const struct holder *newest = NULL;
    *ret_count = 0;
    for (const struct holder *holder = all->holders; holder < all->holders + all->count; holder++) {
        if (!holder->runs || strcmp(holder->of, "sweep") == 0) continue;
        newest = holder;
        ++*ret_count;
    }
    return newest;
}
