/* SPDX-License-Identifier: Apache-2.0
 * The DNS standby is a companion process that answers the copies' queries while the agent is down. It shares the
 * gateways' sockets with the agent, so the port is never closed, and a query waits there for whichever process serves.
 *
 * Each message on the control socket is a list of descriptors (fd_list.h):
 *
 *   to the standby   the gateways' sockets, the lock of the host's networks, and a memory file with a StandbyState.
 *                    The agent serves from then on, until its connection closes. An empty list ends the standby.
 *   to the standby   only the lock, at least once a second. If queries stay unread between two messages, the agent
 *                    hangs, and the standby serves until the next one.
 *   to an agent      the gateways' sockets, as soon as it connects.
 *
 * The lock is for downgrades. An agent that knows no standby binds the port only once, after it has taken the lock, so
 * it waits until the standby has noticed it and exited. The standby also exits when it has neither an agent nor a task,
 * when its socket file is deleted, and when the agent of another work directory connects to the lock. */
#ifndef CONCLAVE_AGENT_NETWORK_DNS_STANDBY_H
#define CONCLAVE_AGENT_NETWORK_DNS_STANDBY_H

#define DNS_STANDBY_COMMAND   "dns-standby"
#define DNS_STANDBY_SOCKET    "dns-standby.sock" /* in meta/ */
#define DNS_STANDBY_EXTRA_FDS 2                  /* after the sockets */
#define DNS_STANDBY_STATE_MAX (160u << 20)

/* `conclave dns-standby --dir WORK`. Standard input is the listening control socket. */
int dns_standby_main(int argc, char **argv);

#endif
