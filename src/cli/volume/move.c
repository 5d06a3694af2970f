/* SPDX-License-Identifier: Apache-2.0
 * conclave volume move asks for a move and shows its progress. The masters carry it out, also without this command. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "cli/term/interrupt.h"
#include "cli/client/lookup.h"
#include "cli/service/notes/note_filter.h"
#include "cli/service/notes/volume_notes.h"
#include "cli/term/print.h"
#include "cli/service/volume_find.h"

#define LOOK_MS     50
#define PROGRESS_MS 2000 /* between two lines of progress, unless a terminal can overwrite them */
#define GOES_ON     (-1000)

struct move {
    struct service_client client;
    struct volume_query query;
    const VolumeRow *source;
    const char *target_id, *target;
    uint64_t id; /* as the masters name the move; 0: not known */
    uint64_t begun_ms, copying_ms, said_ms;
    bool overwrites, line_open;
    char said[300];
};

static void line_close(struct move *m) {
    if (m->line_open) fputc('\n', stderr);
    m->line_open = false;
}

static void step_say(struct move *m, const char *text) {
    if (!strncmp(m->said, text, sizeof m->said - 1)) return;
    (void)snprintf(m->said, sizeof m->said, "%s", text);
    line_close(m);
    service_say(&m->client, "%s: %s", m->source->name, text);
}

static void progress_say(struct move *m, const VolumeRow *v) {
    char copied[24], size[24], rate[24];
    uint64_t now = clock_mono_ms();
    if (!m->copying_ms) m->copying_ms = now;
    if (!m->overwrites && m->said_ms && now < m->said_ms + PROGRESS_MS) return;
    m->said_ms = now;
    fprintf(stderr, "%s%s: %s of about %s copied", m->overwrites ? "\r\033[K" : "", v->name,
            size_text(v->copied_bytes, copied),
            size_text(v->bytes > v->copied_bytes ? v->bytes : v->copied_bytes, size));
    uint64_t spent_ms = now - m->copying_ms;
    if (spent_ms > 1000) fprintf(stderr, ", %s/s", size_text(v->copied_bytes * 1000 / spent_ms, rate));
    m->line_open = true;
    if (!m->overwrites) line_close(m);
}

static const VolumeRow *copy_find(const struct move *m, const VolumeList *list) {
    for (size_t i = 0; i < list->n_volumes; i++) {
        const VolumeRow *v = list->volumes[i];
        if (v->current && v->agent_id && !strcmp(v->agent_id, m->target_id) && (!m->id || v->generation == m->id))
            return v;
    }
    return NULL;
}

static int arrival_tell(struct move *m, const VolumeRow *copy) {
    char time[32];
    line_close(m);
    if (m->client.o.output != OUTPUT_TABLE) print_row(&copy->base);
    (void)duration_text((int64_t)(clock_mono_ms() - m->begun_ms), time);
    if (copy->replication)
        service_say(&m->client, "%s: moved to %s in %s; %s has its secondary now", copy->name, copy->machine, time,
                    m->source->machine);
    else
        service_say(&m->client,
                    "%s: moved to %s in %s; the old directory stays until conclave volume rm %s --machine %s",
                    copy->name, copy->machine, time, copy->name, m->source->machine);
    return 0;
}

static int move_judge(struct move *m, const VolumeList *list) {
    const VolumeRow *v = volume_of_number(list, m->source->number), *copy = copy_find(m, list);
    if (copy) return arrival_tell(m, copy);
    if (!v || strcmp(v->state, "moving") != 0 || (m->id && v->move != m->id)) {
        line_close(m);
        return err_set(&m->client.err, ERR_IO, "%.30s stays on %.30s: %s", m->source->name,
                       v ? v->machine : m->source->machine,
                       v && v->move_failure ? v->move_failure : "the move was interrupted; see conclave volume ls");
    }
    if (v->copied_bytes)
        progress_say(m, v);
    else
        step_say(m, v->reachable ? v->reason
                                 : "the volume's machine is unreachable; to cancel, run conclave volume move --cancel");
    return GOES_ON;
}

static int move_look(struct move *m) {
    const struct volume_query same = {.name = m->source->name, .role = m->source->role};
    VolumeList *list = NULL;
    struct arena arena;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    int rc = volumes_get(&m->client, &same, &arena, &list);
    if (rc == 0) rc = move_judge(m, list);
    arena_done(&arena);
    return rc;
}

static int move_follow(struct move *m) {
    int rc;
    m->overwrites = isatty(STDERR_FILENO);
    interrupt_catch();
    while ((rc = move_look(m)) == GOES_ON && !interrupted())
        interrupt_sleep_ms(LOOK_MS);
    if (rc != GOES_ON) return rc;
    line_close(m);
    fprintf(stderr,
            "conclave: the move continues in the background; to cancel it, run conclave volume move %s --cancel\n",
            m->source->name);
    return EXIT_INTERRUPTED;
}

static int move_begin(struct move *m, const char *machine, bool detach) {
    struct service_client *c = &m->client;
    Conclave__Catalog__VolumeChanged *changed = NULL;
    ProtobufCMessage *agent = NULL;
    bool unsure = false;
    int rc = lookup(&c->o, "agent", machine, NULL, &c->arena, &agent, &c->err);
    if (rc) return rc;
    m->target_id = lookup_text(agent, "id");
    m->target = lookup_text(agent, "hostname");
    m->begun_ms = clock_mono_ms();
    rc = volume_send(c, m->source, API_move_volume, &(struct volume_body){.machine = m->target_id}, &changed, &unsure);
    if (rc == ERR_EXISTS && unsure) return move_follow(m); /* the first attempt may have moved it already */
    if (rc) return rc;
    m->id = changed->move;
    for (size_t i = 0; i < changed->n_warnings; i++)
        service_warn("%s", changed->warnings[i]);
    const Conclave__Catalog__Replication *r = m->source->replication;
    if (m->id && r && r->current && r->secondary_agent_id && strcmp(r->secondary_agent_id, m->target_id) != 0)
        volume_report_single_replica(m->source);
    if (m->id && !detach) return move_follow(m);
    if (c->o.output != OUTPUT_TABLE) print_row(&changed->base);
    service_say(c, "%s: %s %s%s", m->source->name, m->id ? "it is being moved to" : "it is already on", m->target,
                m->id ? "; conclave volume ls shows the progress" : "");
    return 0;
}

static int move_cancel(struct move *m) {
    Conclave__Catalog__VolumeChanged *changed = NULL;
    bool unsure = false;
    int rc = volume_send(&m->client, m->source, API_cancel_volume_move, NULL, &changed, &unsure);
    if (rc) return rc;
    if (m->client.o.output != OUTPUT_TABLE) print_row(&changed->base);
    service_say(&m->client,
                changed->changed ? "%s: the move is cancelled, and it stays where it was" : "%s: it is not being moved",
                m->source->name);
    return 0;
}

CLI_COMMAND(
    "volume", "move", volume_move_main, "VOLUME [AGENT]",
    .help = "move a volume and the tasks that use it to another machine",
    .about =
        "The tasks that use the volume are stopped, the files are copied and verified, and the tasks restart on "
        "the\nnew machine. Volumes mounted by the same task move together. If the move fails, the tasks restart on "
        "the\noriginal machine. With a replicated volume, tasks keep running until the new secondary is in sync.");
int volume_move_main(int argc, char **argv) {
    static struct move m;
    struct service_client *c = &m.client;
    const char *machine = NULL;
    bool detach = false, cancel = false;
    const struct flag table[] = {
        OPTION_FLAGS(c->o),
        {"from", FLAG_STRING, &m.query.machine, 1, 255, false, "AGENT",
         "source machine, if the volume exists on multiple machines"},
        {"to", FLAG_STRING, &machine, 1, 255, false, "AGENT",
         "destination machine, as an alternative to the AGENT argument"},
        {"machine", FLAG_ABSENT, .help = "specify the destination after the volume name, and the source with --from"},
        {"role", FLAG_STRING, &m.query.role, 1, 255, false, "ROLE", "select the volume owned by this role"},
        {"detach,d", FLAG_BOOL, &detach, 0, 0, false, "", "do not wait for the move to finish"},
        {"cancel", FLAG_BOOL, &cancel, 0, 0, false, "", "cancel the move and leave the volume on its current machine"},
        {0}};
    int rest, code;
    if (service_client_begin(c, table, argc, argv, &rest, &code)) return code;
    m.query.name = argv[rest];
    m.query.machine_flag = "--from";
    if (rest + 1 < argc) machine = argv[rest + 1];
    if (!machine == !cancel) {
        (void)err_set(&c->err, ERR_INVALID, "specify either a destination machine or --cancel");
        return usage_error(&c->err);
    }
    VolumeRow *source = NULL;
    int rc = volume_find(c, &m.query, &source);
    m.source = source;
    return service_client_end(c, rc ? rc : cancel ? move_cancel(&m) : move_begin(&m, machine, detach));
}
