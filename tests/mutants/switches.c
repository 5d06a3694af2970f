/* SPDX-License-Identifier: Apache-2.0
 * No planted bug, and every correction of the guard. */
#include "consensus/raft/corrections.h"
#include "mutant.h"

enum mutant mutant_planted;
unsigned guard_test_off;
