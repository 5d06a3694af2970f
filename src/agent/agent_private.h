/* SPDX-License-Identifier: Apache-2.0
 * What the parts of the running agent share: agent.c (wiring), hello.c (Hello and task lists), orders.c (orders and
 * reports), names.c (DNS), api*.c, listings.c, metrics.c and files.c (HTTP). */
#ifndef CONCLAVE_AGENT_AGENT_PRIVATE_H
#define CONCLAVE_AGENT_AGENT_PRIVATE_H

#include <uv.h>

#include "agent/config.h"
#include "agent/host/containment.h"
#include "agent/engine/engine.h"
#include "agent/link/master_link.h"
#include "agent/api/pace.h"
#include "agent/link/permits.h"
#include "agent/link/renewal.h"
#include "agent/store/store.h"
#include "agent/host/strays.h"
#include "agent/host/tasks_scope.h"
#include "base/notify.h"
#include "dns/dns.h"
#include "net/host_file.h"
#include "net/http.h"
#include "net/http_guard.h"
#include "net/net.h"
#include "operator/files.h"
#include "operator/process.h"

struct agent_process {
    struct agent_config config;
    struct store store;
    char cgroup_self[8192]; /* the text of /proc/self/cgroup when it started */
    char scope_id[9];
    struct tasks_scope scope;
    struct containment containment;
    uv_loop_t loop;
    struct net *net;
    struct engine *engine;
    struct volumes *volumes;
    uint32_t incarnation; /* of the cluster that has acknowledged the updates of its tasks */
    struct master_link *masters;
    struct host_file *host_file; /* tells commands on this host where the masters are */
    struct http_server *http;
    struct permits *permits;
    struct pace *executor_pace;
    struct listing *listings;            /* answers that wait; the first one is being written */
    struct http_guard_list http_masters; /* HOST:PORT of their HTTP servers, whose pages may ask here */
    uint16_t http_masters_port;
    struct dns *dns;      /* NULL: it is off */
    unsigned dns_sockets; /* its share of the descriptors */
    struct tls *tls;      /* NULL: none */
    uv_signal_t term_signal, int_signal, hup_signal;
    uv_timer_t upkeep_timer; /* feeds the watchdog, and looks after the certificate */
    struct renewal renewal;
    struct notify notify;
    struct strays strays;     /* what runs here and is no longer ours to order */
    struct resources offered; /* what the configuration says, less what they take */
    uv_timer_t strays_timer;  /* looks whether they have ended */
    uint64_t descriptors;     /* how many files the process may open */
    struct http_limits http_limits;
    unsigned lines_free; /* how many more calls may be connected to switchboards */
    bool few_files;      /* they permit fewer tasks than --tasks-max */
    uint64_t started_wall_ms;
    uint64_t number; /* random: distinguishes this process from one on a copy of the work directory */
    int status;      /* exit status */
    bool stopping;
    bool gone;      /* its tasks were killed, and no later agent will release their networks */
    unsigned parts; /* still closing */
};

/* Appends a packed Hello. */
int hello_make(const struct agent_process *a, bool watch_only, struct buf *ret);
/* Returns the AgentInfo of that Hello, or NULL without memory. */
Mesos__V1__AgentInfo *hello_info(const struct agent_process *a, struct arena *arena);
/* Appends a packed Condition: what keeps this agent from work. */
int condition_make(const struct agent_process *a, struct buf *ret);
/* Sends everything it has, in as many frames as it takes. */
void task_list_send(struct agent_process *a);
/* A frame of the leader. */
void order_take(struct agent_process *a, uint16_t type, const uint8_t *payload, size_t len);
/* One update to the leader: see engine_options.send. */
int report_send(struct agent_process *a, const struct instance *task, const struct update *update);

/* Starts the name server, and with --dns points tasks to it. What fails is logged, and the agent goes on. */
void names_open(struct agent_process *a);

/* Appends the text of /metrics. */
void metrics_write(const struct agent_process *a, struct buf *ret);
/* Puts the metrics under the keys of Mesos. `agent` is the process. */
void metrics_figures(struct figures *figures, const void *agent);
/* Returns the sandboxes and the log, as files to serve. */
struct file_source files_source(struct agent_process *a);

void api_handle(void *ctx, const struct http_request *request);
/* Handlers of its routes. */
void operator_handle(struct agent_process *a, const struct http_request *request);
void executor_handle(struct agent_process *a, const struct http_request *request);
void state_handle(struct agent_process *a, const struct http_request *request);
void containers_handle(struct agent_process *a, const struct http_request *request);
void statistics_handle(struct agent_process *a, const struct http_request *request);
void usage_handle(struct agent_process *a, const struct http_request *request);
void real_paths_handle(struct agent_process *a, const struct http_request *request);
/* Serves a call of the executor API when executor_pace lets it pass. */
void executor_serve(void *agent, const struct http_request *request);
/* Serves the calls of wire/nested_call.h. */
void nested_handle(struct agent_process *a, const struct http_request *request, const struct operator_call *call);

/* permits_allow for a file. A sandbox is for the owner of its framework, and any other path for administrators. */
bool files_allow(struct agent_process *a, const struct http_request *request, const char *path);

#endif
