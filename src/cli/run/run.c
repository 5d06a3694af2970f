/* SPDX-License-Identifier: Apache-2.0
 * conclave run COMMAND is a framework for one task. It subscribes, accepts the first offer that is large enough,
 * launches the command, acknowledges its updates, copies its output, and ends with its exit status. While it waits, it
 * says why. With --name or -d it makes a service or a job instead (service/put.h).
 *
 * When the stream ends, usually because the leader changed, it subscribes again with its id and asks for the task's
 * state. The first signal, or the end of --timeout, kills the task. The same signal again ends this process whatever
 * the masters say. If it has to end without a leader after the launch, it names the task, because that may run on. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <curl/curl.h>

#include "agent/task/status.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/number.h"
#include "base/released_text.h"
#include "base/rng.h"
#include "cli/client/api.h"
#include "cli/client/discovery.h"
#include "cli/client/master_routes.h"
#include "cli/client/connection.h"
#include "cli/client/dev_file.h"
#include "cli/term/interrupt.h"
#include "cli/client/lookup.h"
#include "cli/run/run.h"
#include "cli/service/names.h"
#include "cli/service/put.h"
#include "cli/service/role_hints.h"
#include "cli/task/logs.h"
#include "cli/service/notes/volume_notes.h"
#include "mesos/v1/scheduler.pb-c.h"
#include "wire/json.h"
#include "wire/recordio.h"
#include "wire/resources_mesos.h"
#include "wire/task_labels.h"

#define RUN_RECORD_MAX  (4u << 20)
#define RUN_RETRY_MS    200
#define RUN_OUTPUT_MS   100
#define RUN_ASK_MS      800   /* limit for the first attempt to find the leader */
#define RUN_RELAUNCHES  10    /* The masters also report lasting limits as invalid offers. */
#define RUN_EXPLAIN_MS  600   /* without a launch, until it says why */
#define RUN_EXPLAIN_MAX 60000 /* between looks for another reason, which become rarer */
#define RUN_LEADER_MS   30000 /* without a leader, until it gives up */
#define RUN_KILL_MS     10000 /* for the task to end when it was killed */

enum run_stop { RUN_GOES_ON, RUN_SIGNAL, RUN_TIMEOUT };

struct run {
    struct options o;
    struct run_task task;
    struct resources_need need;
    const char *host;              /* --host, or NULL */
    uint64_t seconds, deadline_ms; /* --timeout */
    CURL *stream;
    struct recordio_decoder records;
    bool subscribed; /* on the stream that is open */
    bool launched, ended, failed_for_good;
    bool torn_down;     /* the leader has removed the framework, and so killed what it had */
    enum run_stop stop; /* why the task is killed, and ... */
    uint64_t stop_ms;   /* ... how long its end is waited for */
    bool kill_due;      /* the stream is subscribed, and no KILL was sent on it */
    bool revive_due;    /* offers are suppressed, but another one is needed */
    bool resubscribe;   /* the stream's master did not receive a call */
    unsigned relaunches, ask_ms;
    uint32_t state;
    int exit_status; /* of the command; -1: it has none */
    bool plain_exit; /* it ended by itself, and its status says all */
    char message[256];
    char why[320], said[320]; /* why nothing is launched yet, and what of it was printed */
    uint64_t explain_ms, explain_pause_ms;
    bool room_seen; /* at the last look there was room for the task */
    char agent_http[160];
    struct output_copy out, err;
    bool copied; /* the agent has answered after the task's end */
    uint64_t next_output_ms;
};

/* ---- why nothing happens ---- */

/* Does what shortage_tell does, for the one agent of --host. That agent may not have registered yet. */
static bool host_shortage(const struct run *r, const struct options *leader, struct arena *arena, struct buf *ret) {
    ProtobufCMessage *row = NULL;
    struct err err = {0};
    if (lookup(leader, "agent", r->host, NULL, arena, &row, &err)) {
        (void)buf_append_str(ret, err.text);
        return false;
    }
    Conclave__Admin__Agent *agent = (Conclave__Admin__Agent *)row;
    if (agent->connected && !agent->drained)
        return shortage_tell(&(Conclave__Admin__Agents){.n_agents = 1, .agents = &agent}, &r->need, ret);
    bool down = agent->maintenance && !strcmp(agent->maintenance, "down");
    if (agent->drained && !down)
        (void)buf_printf(ret, "the agent is %s; to schedule tasks on it again, run conclave agent undrain",
                         agent->running ? "draining" : "drained");
    else
        (void)buf_append_str(
            ret, down ? "the agent is down for maintenance; to return it to service, run conclave maintenance up"
                      : "the agent is not connected; check the agent log");
    return false;
}

/* Asks the leader for its agents, and finds the reason in them. */
static void shortage_ask(struct run *r) {
    struct options leader = {.master_count = 1};
    struct arena arena;
    struct buf text;
    const Conclave__Admin__Agents *agents = NULL;
    memcpy(leader.masters[0], r->task.leader, sizeof leader.masters[0]);
    arena_init(&arena, CLIENT_ANSWER_MAX);
    buf_init(&text, sizeof r->why - 1);
    struct err err;
    bool room = false;
    if (r->host)
        room = host_shortage(r, &leader, &arena, &text);
    else if (api_read(&leader, API(list_agents, &agents), 2000, &arena, &err) == 0)
        room = shortage_tell(agents, &r->need, &text);
    if (room) (void)buf_printf(&text, ", and conclave why %s for role limits and guarantees", r->task.name);
    if (room && !r->room_seen) /* an offer is on its way, so there is nothing to tell yet */
        r->why[0] = '\0';
    else if (text.len && !text.failed)
        (void)snprintf(r->why, sizeof r->why, "%.*s", (int)text.len, (char *)text.data);
    buf_done(&text);
    r->room_seen = room;
    arena_done(&arena);
}

/* Prints why nothing is launched, once for each reason. */
static void run_explain(struct run *r) {
    if (r->launched || clock_mono_ms() < r->explain_ms) return;
    if (r->subscribed) shortage_ask(r);
    if (r->why[0] && strcmp(r->why, r->said) != 0)
        fprintf(stderr, "conclave: still waiting%s%s: %s\n", r->host ? " for " : "", r->host ? r->host : "", r->why);
    memcpy(r->said, r->why, sizeof r->said);
    r->explain_ms = clock_mono_ms() + r->explain_pause_ms;
    if (r->explain_pause_ms < RUN_EXPLAIN_MAX) r->explain_pause_ms *= 2;
}

/* ---- the end ---- */

static bool run_over(const struct run *r) {
    return r->ended || r->failed_for_good || (r->stop && clock_mono_ms() >= r->stop_ms);
}

/* Kills the task when a signal came or the time is over. What was not launched ends at once. */
static void run_watch(struct run *r) {
    uint64_t now = clock_mono_ms();
    if (!r->stop && (interrupted() || now >= r->deadline_ms)) {
        r->stop = interrupted() ? RUN_SIGNAL : RUN_TIMEOUT;
        r->stop_ms = now + (r->launched ? RUN_KILL_MS : 0);
    }
    if (!r->stop || !r->launched || !r->kill_due) return;
    (void)run_kill(&r->task);
    r->kill_due = false;
}

/* ---- events ---- */

static bool is_of_host(const Mesos__V1__Offer *offer, const char *host) {
    const char *ip = offer->url && offer->url->address ? offer->url->address->ip : NULL;
    for (size_t i = 0; i < offer->n_attributes; i++) {
        const Mesos__V1__Attribute *a = offer->attributes[i];
        if (a->text && !strcmp(a->name, "name") && !strcmp(a->text->value, host)) return true;
    }
    return !strcmp(offer->hostname, host) || !strcmp(offer->agent_id->value, host) || (ip && !strcmp(ip, host));
}

static void on_offer(struct run *r, const Mesos__V1__Offer *offer) {
    struct resources has = {0}, taken = {0};
    struct err err = {0};
    bool take = !r->launched && !r->stop && (!r->host || is_of_host(offer, r->host)) &&
                resources_from_mesos_reserved(offer->n_resources, offer->resources, &has, &err) == 0 &&
                resources_need_take(&r->need, &has, &taken);
    if (!take) {
        (void)run_decline(&r->task, offer, r->launched ? 3600 : 1);
    } else {
        if (offer->url && offer->url->address)
            (void)snprintf(r->agent_http, sizeof r->agent_http, "%s:%d",
                           offer->url->address->ip ? offer->url->address->ip : offer->hostname,
                           offer->url->address->port);
        /* An ACCEPT without an answer may have been taken. The RECONCILE after the next SUBSCRIBE finds out. */
        r->launched = true;
        int rc = run_accept(&r->task, offer, &taken, &err);
        if (rc == ERR_NO_QUORUM) {
            r->launched = false;
            r->resubscribe = true;
        } else if (rc == ERR_INVALID) {
            fprintf(stderr, "conclave: the master rejected the task: %s\n", err.text);
            r->failed_for_good = true;
        } else if (rc && err.text[0] && run_reconcile(&r->task) == 0) { /* 503 from a leader that keeps the stream */
            fprintf(stderr, "conclave: the master could not accept the task: %s\n", err.text);
        }
    }
    resources_done(&taken);
    resources_done(&has);
}

static bool state_ended(Mesos__V1__TaskState s) {
    return s == MESOS__V1__TASK_STATE__TASK_FINISHED || s == MESOS__V1__TASK_STATE__TASK_FAILED ||
           s == MESOS__V1__TASK_STATE__TASK_KILLED || s == MESOS__V1__TASK_STATE__TASK_LOST ||
           s == MESOS__V1__TASK_STATE__TASK_ERROR || s == MESOS__V1__TASK_STATE__TASK_DROPPED ||
           s == MESOS__V1__TASK_STATE__TASK_GONE || s == MESOS__V1__TASK_STATE__TASK_GONE_BY_OPERATOR;
}

/* Finds the command's exit status, which the agent tells by a label unless it is 0. */
static void exit_status_take(struct run *r, const Mesos__V1__TaskStatus *s) {
    r->exit_status = task_exit_status(s);
    bool remark = s->message && released_exit_has_detail(s->message); /* such as a limit that was met */
    r->plain_exit = !remark && r->exit_status >= 0 && r->exit_status < 128 &&
                    (!s->has_reason || s->reason == MESOS__V1__TASK_STATUS__REASON__REASON_COMMAND_EXECUTOR_FAILED);
}

static const char *output_master(const struct run_task *t) {
    return leader_replaces(t->leader) ? master_routes()->leader->address : t->leader;
}

static void output_copy(struct run *r) {
    const struct run_task *t = &r->task;
    struct err err = {0};
    if (!r->launched || r->copied || !t->framework_id[0]) return;
    r->copied = task_logs_copy(output_master(t), r->agent_http, t->framework_id, t->name, "stdout", &r->out, stdout,
                               &err) == 0 &&
                r->ended;
    (void)task_logs_copy(output_master(t), r->agent_http, t->framework_id, t->name, "stderr", &r->err, stderr, &err);
}

/* Only the rejection of an ACCEPT has this reason. A task that was lost in any other way may have run. */
static bool never_started(const Mesos__V1__TaskStatus *s) {
    return s->state == MESOS__V1__TASK_STATE__TASK_LOST && s->has_reason &&
           s->reason == MESOS__V1__TASK_STATUS__REASON__REASON_INVALID_OFFERS;
}

static void on_update(struct run *r, const Mesos__V1__TaskStatus *s) {
    if (!r->launched || strcmp(s->task_id->value, r->task.name)) return;
    if (never_started(s) && !r->stop && r->relaunches < RUN_RELAUNCHES) {
        r->relaunches++;
        r->launched = false;
        r->revive_due = true;
        return;
    }
    r->state = (uint32_t)s->state;
    if (s->message && s->state == MESOS__V1__TASK_STATE__TASK_STARTING)
        fprintf(stderr, "conclave: %s\n", s->message);
    else if (s->message)
        (void)snprintf(r->message, sizeof r->message, "%.255s", s->message);
    if (state_ended(s->state)) {
        exit_status_take(r, s);
        r->ended = true;
        output_copy(r); /* the agent may remove the sandbox after the acknowledgement */
    }
    if (s->has_uuid && s->agent_id) (void)run_acknowledge(&r->task, s);
}

static void on_event(struct run *r, const Mesos__V1__Scheduler__Event *e) {
    if (e->subscribed) {
        (void)snprintf(r->task.framework_id, sizeof r->task.framework_id, "%.255s", e->subscribed->framework_id->value);
        (void)snprintf(r->why, sizeof r->why, "no resource offer received yet");
        r->kill_due = r->subscribed = true;
        if (r->launched) (void)run_reconcile(&r->task);
    } else if (e->offers) {
        for (size_t i = 0; i < e->offers->n_offers && !r->resubscribe; i++)
            on_offer(r, e->offers->offers[i]);
        if (r->launched) (void)run_suppress(&r->task);
    } else if (e->update) {
        on_update(r, e->update->status);
    } else if (e->error) {
        fprintf(stderr, "conclave: the master rejected this framework: %s\n", e->error->message);
        r->failed_for_good = true;
    }
}

/* ---- the stream ---- */

static size_t on_stream_header(char *data, size_t size, size_t n, void *ctx) {
    struct run *r = ctx;
    static const char name[] = "mesos-stream-id: ";
    size_t len = size * n;
    if (len > strlen(name) + 36 && !strncasecmp(data, name, strlen(name)))
        (void)snprintf(r->task.stream_id, sizeof r->task.stream_id, "%.36s", data + strlen(name));
    return len;
}

/* Handles an answer to SUBSCRIBE that is no stream. A status of 4xx is final, because the same call gets it again. */
static void on_refusal(struct run *r, long status, const char *text, size_t len) {
    (void)snprintf(r->why, sizeof r->why, "%s: %.*s", r->task.leader, (int)(len < 180 ? len : 180), text);
    if (status < 400 || status >= 500) return;
    fprintf(stderr, "conclave: request rejected by %s\n", r->why);
    r->failed_for_good = true;
}

static size_t on_stream_body(char *data, size_t size, size_t n, void *ctx) {
    struct run *r = ctx;
    long status = 0;
    (void)curl_easy_getinfo(r->stream, CURLINFO_RESPONSE_CODE, &status);
    if (status != 200) {
        on_refusal(r, status, data, size * n);
        return size * n;
    }
    const uint8_t *at = (const uint8_t *)data;
    size_t left = size * n;
    struct recordio_record record;
    struct err err;
    int rc;
    while ((rc = recordio_decode(&r->records, &at, &left, &record, &err)) == 1) {
        struct arena arena;
        ProtobufCMessage *message = NULL;
        arena_init(&arena, 64u << 20);
        if (json_parse(&mesos__v1__scheduler__event__descriptor, record.data, record.len, &arena, &message, &err) == 0)
            on_event(r, (const Mesos__V1__Scheduler__Event *)message);
        arena_done(&arena);
    }
    return rc < 0 ? 0 : size * n;
}

static CURL *stream_open(struct run *r, const char *body, struct curl_slist **headers) {
    options_announce_cluster();
    CURL *easy = connection_open(master_route(r->task.leader, headers), "/api/v1/scheduler", false);
    curl_easy_setopt(easy, CURLOPT_CONNECTTIMEOUT_MS, 2000L);
    curl_easy_setopt(easy, CURLOPT_HTTPHEADER, *headers);
    curl_easy_setopt(easy, CURLOPT_POSTFIELDS, body);
    curl_easy_setopt(easy, CURLOPT_HEADERFUNCTION, on_stream_header);
    curl_easy_setopt(easy, CURLOPT_HEADERDATA, r);
    curl_easy_setopt(easy, CURLOPT_WRITEFUNCTION, on_stream_body);
    curl_easy_setopt(easy, CURLOPT_WRITEDATA, r);
    curl_easy_setopt(easy, CURLOPT_LOW_SPEED_LIMIT, 1L);
    curl_easy_setopt(easy, CURLOPT_LOW_SPEED_TIME, 15L); /* three heartbeats are missing */
    return easy;
}

/* Reads one stream to its end, copying output in between. */
static void stream_read(struct run *r) {
    struct buf body;
    int running = 1;
    struct curl_slist *headers = curl_slist_append(NULL, "Content-Type: application/json");
    CURLM *multi = curl_multi_init();
    CHECK(multi);
    r->kill_due = r->resubscribe = false;
    /* With --host, the wrong agent would be held. */
    CHECK(run_subscribe_body(&r->task, r->host ? NULL : &r->need.amounts, &body) == 0);
    recordio_decoder_init(&r->records, RUN_RECORD_MAX);
    r->stream = stream_open(r, (const char *)body.data, &headers);
    curl_multi_add_handle(multi, r->stream);
    while (running && !run_over(r)) {
        if (curl_multi_perform(multi, &running) != CURLM_OK) break;
        run_watch(r);
        run_explain(r);
        if (clock_mono_ms() >= r->next_output_ms) {
            output_copy(r);
            r->next_output_ms = clock_mono_ms() + RUN_OUTPUT_MS;
        }
        if (!running || r->resubscribe || run_over(r)) break;
        if (r->revive_due && r->subscribed) r->revive_due = !r->launched && run_revive(&r->task) != 0;
        discover_leader_if_due(&r->o);
        if (leader_replaces(r->task.leader)) break; /* A frozen leader does not close the stream. */
        (void)curl_multi_poll(multi, NULL, 0, RUN_OUTPUT_MS, NULL);
    }
    r->subscribed = false;
    if (run_over(r) && r->task.framework_id[0]) { /* the master takes calls only while the stream is open */
        if (!r->ended && r->launched) (void)run_kill(&r->task);
        r->torn_down = run_teardown(&r->task) == 0;
    }
    curl_multi_remove_handle(multi, r->stream);
    curl_easy_cleanup(r->stream);
    curl_multi_cleanup(multi);
    curl_slist_free_all(headers);
    recordio_decoder_done(&r->records);
    buf_done(&body);
}

/* ---- the command line ---- */

/* Makes the task of the flags, and finds the machine of its volumes. Prints why that is not possible. */
static bool run_prepare(struct run *r, struct service_put *p) {
    struct service_client *c = &p->client;
    struct flag_list volumes = {.count = 0};
    int rc = run_task_fill(&r->task, &p->flags, &c->arena, &c->err);
    if (rc == 0 && !service_flags_last(&p->flags, "image"))
        rc = service_as_program_check(c, p->flags.words, p->flags.word_count, false);
    if (rc == 0) role_new_report(&c->o, r->task.role, true);
    if (rc == 0) volumes = service_flags_take(&p->flags, "volume,v");
    if (rc == 0 && r->host)
        volumes_report_elsewhere(c, r->task.role, volumes, r->host);
    else if (rc == 0)
        rc = volumes_machine_for(c, r->task.role, volumes, &r->host);
    r->task.any_region = r->host != NULL;
    if (rc) (void)fail(&c->err);
    return rc == 0;
}

/* What else a single task can do for a flag that only services take. */
static const char *other_way(const char *flag) {
    if (!strcmp(flag, "constraint")) return ", or choose a machine with --host";
    return !strcmp(flag, "volume,v") ? ", or use --image to run a one-off task in a container" : "";
}

/* Returns true if the task is to run here. Otherwise the command is over, and *ret_exit is its exit status. */
static bool run_read(struct run *r, int argc, char **argv, int *ret_exit) {
    static struct service_put p;
    uint64_t seconds = 0;
    struct flag table[FLAGS_MAX] = {
        OPTION_FLAGS(p.client.o),
        {"timeout,t", FLAG_U64, &seconds, 1, 31536000, false, "S", "kill the command after S seconds (default: 1 day)"},
        {"host", FLAG_STRING, &r->host, 1, 255, false, "AGENT", "machine to run on: a hostname, address or agent ID"},
        {"name", FLAG_STRING, &p.name, 0, 0, false, "NAME", "run the command as a long-running service with this name"},
        WAITING_FLAGS(p.waiting),
        {"cron", FLAG_ABSENT,
         .help = "to create a scheduled job, run conclave job run --name NAME --cron ENTRY COMMAND"},
        {"rm", FLAG_ABSENT, .help = "this flag is not needed; one-off commands are cleaned up automatically"},
        {"interactive,i", FLAG_ABSENT, .help = "tasks run without standard input or a terminal"},
    };
    struct err err = {0};
    int rest;
    service_flags_add(&p.flags, FOR_SERVICE, table);
    if (service_client_begin(&p.client, table, argc, argv, &rest, ret_exit)) return false;
    r->o = p.client.o;
    p.flags.words = argv + rest;
    p.flags.word_count = (size_t)(argc - rest);
    if (seconds) r->seconds = seconds;
    bool stays = p.name || p.waiting.detach;
    if (stays && !seconds && !r->host) {
        *ret_exit = service_client_end(&p.client, service_make(&p, !p.name));
        return false;
    }
    int checked = service_flags_check(&p.flags, &err);
    const char *flag = service_flags_foreign(&p.flags), *directory = service_flags_last(&p.flags, "workdir,w");
    int rc = stays ? err_set(&err, ERR_INVALID, "--%s cannot be used with --name or -d%s", seconds ? "timeout" : "host",
                             seconds ? "" : "; use --constraint node.hostname==HOST")
             : flag ? err_set(&err, ERR_INVALID, "--%.*s applies only to services: add --name to create a service%s",
                              (int)strcspn(flag, ","), flag, other_way(flag))
                    : checked;
    if (rc == 0 && !p.flags.word_count && !service_flags_last(&p.flags, "image"))
        rc = err_set(&err, ERR_INVALID, "COMMAND is missing: specify a command or --image");
    if (rc == 0 && directory && !label_working_dir_valid(directory))
        rc = err_set(&err, ERR_INVALID, "--workdir must be an absolute path");
    if (rc == 0) rc = resources_need_read(&p.flags.resources, &r->need, &err);
    *ret_exit = rc ? usage_error(&err) : EXIT_NO_STATUS;
    return rc == 0 && run_prepare(r, &p);
}

/* ---- the whole ---- */

/* Says that no master leads, and what that means for the task. Returns the exit status. */
static int run_leaderless(const struct run *r) {
    if (r->launched)
        fprintf(stderr,
                "conclave: the cluster has no leader. Task %s may have run, or may keep running until the next leader "
                "kills it; once a leader is elected, view its output with conclave task logs %s\n",
                r->task.name, r->task.name);
    else if (r->stop != RUN_SIGNAL)
        fprintf(stderr, "conclave: gave up after %d s: %s\n", RUN_LEADER_MS / 1000, r->why);
    return r->stop == RUN_SIGNAL ? EXIT_INTERRUPTED : EXIT_NO_STATUS;
}

static const char *state_name(uint32_t state) {
    const ProtobufCEnumValue *v = protobuf_c_enum_descriptor_get_value(&mesos__v1__task_state__descriptor, (int)state);
    return v ? v->name : "TASK_UNKNOWN";
}

/* A command that succeeded fails here if its stdout has a gap, because a pipe must not take a part for the whole. */
static int run_finished(const struct run *r) {
    if (r->copied && !r->out.missing && !r->out.skipped) return 0;
    fprintf(stderr, "conclave: the command succeeded, but its output is incomplete: %s\n",
            !r->copied       ? "the agent's HTTP port is not reachable from this machine"
            : r->out.missing ? "the stdout file in the task directory was deleted"
                             : "the task wrote output faster than the client could read it");
    return 1;
}

static int run_end(const struct run *r) {
    if (r->ended && r->exit_status == 0 && r->state == MESOS__V1__TASK_STATE__TASK_FINISHED) return run_finished(r);
    if (r->launched && !r->ended && !r->failed_for_good && !r->torn_down) return run_leaderless(r);
    if (r->stop == RUN_SIGNAL) return EXIT_INTERRUPTED;
    if (r->stop == RUN_TIMEOUT && r->launched)
        fprintf(stderr, "conclave: the command timed out after %" PRIu64 " s (--timeout)\n", r->seconds);
    else if (r->stop == RUN_TIMEOUT)
        fprintf(stderr, "conclave: timed out after %" PRIu64 " s (--timeout): %s\n", r->seconds, r->why);
    if (r->stop == RUN_TIMEOUT) return EXIT_TIMEOUT;
    if (r->ended && !r->plain_exit)
        fprintf(stderr, "conclave: %s%s%s\n", state_name(r->state), r->message[0] ? ": " : "", r->message);
    return r->ended && r->exit_status > 0 ? r->exit_status : EXIT_NO_STATUS;
}

/* Tells whether waiting is useless, because only conclave dev up brings the masters back. */
static bool run_in_vain(const struct run *r) {
    return !r->launched && r->o.masters_by == MASTERS_BY_DEV && dev_is_down() && !client_any_answers(&r->o);
}

/* Finds the leader, unless the run is over. ERR_CLOSED: waiting for one is useless. */
static int leader_look(void *ctx, struct err *err) {
    struct run *r = ctx;
    run_watch(r);
    int rc = run_over(r) ? 0 : client_leader(&r->o, r->ask_ms, r->task.leader, err);
    if (rc) r->ask_ms = DISCOVERY_MS; /* The link may be slow. */
    return rc == ERR_NO_QUORUM && run_in_vain(r) ? ERR_CLOSED : rc;
}

static void on_leaderless(void *ctx, const struct err *why) {
    struct run *r = ctx;
    (void)snprintf(r->why, sizeof r->why, "%s", why->text);
    run_explain(r);
}

/* Subscribes, again and again, until the task has ended or nobody leads for too long. */
static int run_loop(struct run *r) {
    struct leader_wait wait = {.limit_ms = RUN_LEADER_MS, .on_pause = on_leaderless, .ctx = r};
    struct err err = {0};
    int rc;
    while ((rc = leader_wait_run(&wait, leader_look, r, &err)) == 0 && !run_over(r)) {
        stream_read(r);
        run_explain(r);
        if (!run_over(r)) (void)usleep(RUN_RETRY_MS * 1000);
    }
    if (rc == ERR_NO_QUORUM) {
        run_watch(r);
        return run_leaderless(r);
    }
    if (rc) {
        (void)fail(&err);
        return EXIT_NO_STATUS;
    }
    output_copy(r);
    return run_end(r);
}

static void unread_input_tell(void) {
    struct stat input;
    int bytes = 0;
    if (fstat(STDIN_FILENO, &input) == 0 && S_ISFIFO(input.st_mode) && ioctl(STDIN_FILENO, FIONREAD, &bytes) == 0 &&
        bytes > 0)
        fprintf(stderr, "conclave: note: standard input is not forwarded to the command\n");
}

CLI_COMMAND(
    "run", NULL, run_main, "[COMMAND [ARG...]]", .help = "run a one-off command, or start a service with --name",
    .about = "A single argument is run by the shell; multiple arguments are executed directly. Flags must come "
             "first.\nThe command runs in an empty directory on an agent, without your local files and without "
             "standard input.\nIts output is passed through unchanged, regardless of --output.\nExits with the "
             "command's status, 128+N if it was killed by signal N, 124 if --timeout expired, or 125 if\nthe command "
             "did not start or its machine was lost.\nWith --name, conclave waits until the copies (replicas) are up, "
             "or prints the reason and exits with 1.\nEach copy receives its port in $PORT, so put the command in "
             "single quotes.\nWith -d and no name, the command runs once in the background.",
    .like = "srun start submit service-create",
    .examples = "conclave run echo hello\n"
                "conclave run --name web --replicas 3 --image nginx:1.25\n");
int run_main(int argc, char **argv) {
    static struct run r = {.seconds = 86400, .exit_status = -1, .explain_pause_ms = 3000, .ask_ms = RUN_ASK_MS};
    uint32_t random;
    int code;
    if (!run_read(&r, argc, argv, &code)) return code;
    interrupt_catch();
    random_bytes(&random, sizeof random);
    (void)snprintf(r.task.name, sizeof r.task.name, "run-%08x", random);
    r.deadline_ms = clock_mono_ms() + r.seconds * 1000;
    r.explain_ms = clock_mono_ms() + RUN_EXPLAIN_MS;
    r.state = MESOS__V1__TASK_STATE__TASK_STAGING;
    interrupt_catch_hangup();
    code = run_loop(&r);
    unread_input_tell();
    if (code == EXIT_INTERRUPTED) clearerr(stdout); /* a reader that has left, as head does, needs no message */
    resources_need_done(&r.need);
    policy_done(&r.task.policy);
    return code;
}
