/* SPDX-License-Identifier: Apache-2.0
 * What conclave init and conclave join do to the host that they run on: its keys, its configuration file, its units.
 * Each step can be repeated, so a command that was interrupted goes on when it is given again. */
#ifndef CONCLAVE_CLI_SETUP_THIS_HOST_H
#define CONCLAVE_CLI_SETUP_THIS_HOST_H

#include "base/settings.h"
#include "cli/client/client.h"
#include "cli/setup/agent_overrides.h"
#include "conclave/admin.pb-c.h"
#include "net/address.h"
#include "net/join_token.h"
#include "net/tls_paths.h"

#define MASTER_USER "conclave"

#define HOST_CA_LOST                                                                                                   \
    "this master's CA is missing. Copy ca.pem and ca.key from another master or a backup into " HOST_MASTER_DIR        \
    ", and run this command again"

struct this_host {
    const char *advertise, *zone; /* flags, like the next three */
    bool no_agent, open;
    struct agent_overrides overrides;
    struct settings settings;
    struct address address; /* where the others reach it */
    bool moved;             /* that address replaces a detected one that the host has lost */
    char secret[JOIN_SECRET_BYTES];
    char cluster_id[33]; /* "": it belongs to no cluster yet */
    uint64_t node;       /* of its master; at first that of its data directory, or 0 if that is empty */
    bool has_peers;      /* that directory has met other masters */
};

#define THIS_HOST_ZONE_FLAG(h)                                                                                         \
    { "zone", FLAG_STRING, &(h).zone, 1, 100, false, "NAME", "zone of this host's master and agent, such as a rack" }
#define THIS_HOST_FLAGS(h)                                                                                             \
    {"advertise", FLAG_STRING, &(h).advertise, 1,                                                                      \
     100,         false,       "HOST",         "address or name that other hosts use to reach this host"},             \
        THIS_HOST_ZONE_FLAG(h), {                                                                                      \
        "no-agent", FLAG_BOOL, &(h).no_agent, 0, 0, false, "", "run only a master, so that no tasks run on this host"  \
    }

/* Returns ERR_INVALID if a flag has a value with which the master or the agent would not start. */
int this_host_flags_check(const struct this_host *h, struct err *err);
/* Locks the host until the process ends, and reads what it has. Its address is the one that leads to `towards`, which
 * may be NULL. */
int this_host_open(struct this_host *h, const struct address *towards, struct err *err);
/* Removes the host's join secret and its agent's addresses, so that the next join gets a new certificate name. */
int this_host_forget(struct settings *settings, struct err *err);
const char *this_host_data_dir(const struct this_host *h);
/* Writes HOST:PORT of its master. `key` is the setting that can change the port, or NULL. */
char *this_host_endpoint(const struct this_host *h, const char *key, uint16_t usual, char ret[ADDRESS_TEXT_MAX]);

/* Sets up and starts the master, whose CA must be in place. Only with `begins` does it begin a cluster. */
int this_host_master(struct this_host *h, bool begins, struct err *err);
/* Sets up and starts the agent. With `sign`, the CA of this host's master makes its certificate. */
int this_host_agent(struct this_host *h, const char *masters, bool sign, struct err *err);
/* Points the options at this host's master, which runs. */
int this_host_connect(const struct this_host *h, struct options *o, struct err *err);
/* Asks that master who the members are. */
int this_host_members(const struct options *o, struct arena *arena, Conclave__Admin__Members **ret, struct err *err);
/* Whether the agent in this host's work directory has this ID. */
bool this_host_is_agent(const struct this_host *h, const char *id);
/* Says what the host is now. */
void this_host_print(const struct this_host *h, bool master);

#endif
