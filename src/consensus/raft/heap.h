/* SPDX-License-Identifier: Apache-2.0
 * The allocator of libraft. After a snapshot the core drops up to 100,000 entries in one call, and freeing them takes
 * tens of milliseconds. So on the state thread only the first blocks of a turn are freed at once, and the others in the
 * turns that follow. Other threads always free at once. */
#ifndef CONCLAVE_CONSENSUS_RAFT_HEAP_H
#define CONCLAVE_CONSENSUS_RAFT_HEAP_H

#include <stddef.h>

#define CORE_HEAP_TURN_BLOCKS 1000u /* about 0.4 ms, if none of them is in the cache */

/* Gives libraft this allocator. It may be called again, and blocks from before stay valid. */
void core_heap_install(void);
/* Frees some of the blocks that wait, and begins a new turn of the calling thread. Returns how many still wait. */
size_t core_heap_turn(void);
/* Frees all that wait. Until its next turn, the calling thread frees at once. */
void core_heap_drain(void);

#endif
