/* SPDX-License-Identifier: Apache-2.0
 * Has the oracle judge each offer of a small cluster. Link pool_judged.c with --wrap=offer_make. */
#ifndef CONCLAVE_TESTS_POOL_JUDGED_H
#define CONCLAVE_TESTS_POOL_JUDGED_H

/* The program defines this. */
void pool_offer_wrong(const char *invariant, const char *why);

#endif
