/* SPDX-License-Identifier: Apache-2.0
 * An agent's Hello compared with what the log knows. */
#ifndef CONCLAVE_SCHEDULER_AGENTS_HELLO_H
#define CONCLAVE_SCHEDULER_AGENTS_HELLO_H

#include "conclave/link.pb-c.h"
#include "scheduler/node/leader.h"

/* What an agent reports of itself. ERR_INVALID: the text is the reason of the refusal. */
int validate_hello(const Conclave__Link__Hello *hello, struct err *err);
/* Whether the agent's record equals the Hello, so that nothing must be committed. `certificate` is the identity in the
 * one of its link, "" for none. */
bool hello_is_known(const struct agent *agent, const Conclave__Link__Hello *hello, const char *certificate);
/* ERR_INCOMPATIBLE, with both numbers: the agent's program is of another protocol. */
int hello_protocol_check(const Conclave__Link__Hello *hello, struct err *err);
/* ERR_FORBIDDEN, with both ids: the agent obeys another cluster. Followers can decide that too. */
int hello_cluster_check(const struct leader *lead, const Conclave__Link__Hello *hello, struct err *err);
/* Whether the agent may register with its fault domain. ERR_FORBIDDEN says what to do. */
int hello_domain_check(const struct config_record *config, const Conclave__Link__Hello *h, struct err *err);

#endif
