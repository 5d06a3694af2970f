/* SPDX-License-Identifier: Apache-2.0
 * sinfo selects nodes, and prints one row for each group of nodes that are equal in the requested fields. */
#include <stdlib.h>
#include <time.h>

#include "base/check.h"
#include "base/clock.h"
#include "cli/slurm/values.h"
#include "cli/slurm_commands/nodes.h"
#include "cli/slurm_commands/program.h"
#include "cli/term/plain.h"

#define TEXT_BYTES (32u << 20)

enum { NO_EFFECT = OPTION_LONG };

/* 'a' has no effect either, because no partition is hidden. */
static const struct option options[] = {{"all", no_argument, NULL, 'a'},
                                        {"clusters", required_argument, NULL, 'M'},
                                        {"dead", no_argument, NULL, 'd'},
                                        {"exact", no_argument, NULL, 'e'},
                                        {"Format", required_argument, NULL, 'O'},
                                        {"format", required_argument, NULL, 'o'},
                                        {"hide", no_argument, NULL, NO_EFFECT},
                                        {"list-reasons", no_argument, NULL, 'R'},
                                        {"local", no_argument, NULL, NO_EFFECT},
                                        {"long", no_argument, NULL, 'l'},
                                        {"noconvert", no_argument, NULL, NO_EFFECT},
                                        {"Node", no_argument, NULL, 'N'},
                                        {"nodes", required_argument, NULL, 'n'},
                                        {"noheader", no_argument, NULL, 'h'},
                                        {"partition", required_argument, NULL, 'p'},
                                        {"responding", no_argument, NULL, 'r'},
                                        {"states", required_argument, NULL, 't'},
                                        {"summarize", no_argument, NULL, 's'},
                                        {0}};

struct sinfo {
    const char *letters, *names, *hosts, *states;
    bool dead, exact, reasons, is_long, per_node, no_header, responding, summary;
    struct job_format format;
    struct buf host_names; /* those of --nodes, each with a terminator */
    struct buf text;
    struct slurm_node *nodes;
    size_t node_count;
};

struct row {
    const struct slurm_node *nodes;
    size_t count;
};

/* ---- options ---- */

/* --partition selects every node, because a job runs on any node whichever partition it names. */
static int options_read(struct sinfo *s, int argc, char **argv) {
    for (int found; (found = slurm_option_next(argc, argv, options, false, NULL)) != -1;) {
        if (found == OPTION_REFUSED || (found == 'M' && slurm_clusters_check(optarg))) return 1;
        if (found == 'o' || found == 'O') {
            s->letters = found == 'o' ? optarg : NULL;
            s->names = found == 'O' ? optarg : NULL;
        }
        if (found == 'n') s->hosts = optarg;
        if (found == 't') s->states = optarg;
        s->dead |= found == 'd';
        s->exact |= found == 'e';
        s->reasons |= found == 'R';
        s->is_long |= found == 'l';
        s->per_node |= found == 'N';
        s->no_header |= found == 'h';
        s->responding |= found == 'r';
        s->summary |= found == 's';
    }
    return optind < argc ? slurm_fail("Unrecognized option: %.60s", argv[optind]) : 0;
}

static const char *default_format(const struct sinfo *s) {
    const char *configured = getenv("SINFO_FORMAT");
    if (s->summary) return "%9P %.5a %.10l %.16F %N";
    if (s->per_node) return s->is_long ? "%9N %.6D %.9P %.11T %4c %.8z %.6m %.8d %.6w %.8f %20E" : "%9N %.6D %.9P %6t";
    if (s->reasons) return s->is_long ? "%20E %12U %19H %6t %N" : "%20E %9u %19H %N";
    if (configured) return configured;
    return s->is_long ? "%9P %.5a %.10l %.10s %.4r %.8h %.10g %.6D %.11T %N" : "%9P %.5a %.10l %.6D %.6t %N";
}

static int values_read(struct sinfo *s, struct err *err) {
    bool ignored;
    if (node_states_match(&(struct slurm_node){0}, s->states, &ignored, err)) return ERR_INVALID;
    if (s->hosts && !slurm_hosts(s->hosts, SLURM_COUNT_MAX, &s->host_names))
        return err_set(err, ERR_INVALID, "Invalid hostlist: %.100s", s->hosts);
    if (s->names) return format_names_read(sinfo_fields, s->names, &s->format, err);
    return format_letters_read(sinfo_fields, s->letters ? s->letters : default_format(s), &s->format, err);
}

/* ---- nodes ---- */

static bool is_selected(const struct sinfo *s, const struct slurm_node *node) {
    const char *names = (const char *)s->host_names.data;
    bool in_state;
    if (node_states_match(node, s->states, &in_state, NULL) || !in_state) return false;
    if ((node->responding ? s->dead : s->responding) || (s->reasons && !node->reason)) return false;
    for (size_t at = 0; at < s->host_names.len; at += strlen(names + at) + 1)
        if (!strcmp(names + at, node->name)) return true;
    return !s->hosts;
}

static const char *row_key_make(struct sinfo *s, const struct slurm_node *node, struct arena *arena) {
    buf_clear(&s->text);
    for (size_t i = 0; i < s->format.count; i++) {
        int field = s->format.columns[i].field;
        if (node_field_splits_rows(field, s->exact)) node_field_append(node, 1, field, &s->text);
        (void)buf_append_byte(&s->text, '\n');
    }
    return s->text.len ? arena_strndup(arena, (const char *)s->text.data, s->text.len) : "";
}

static int node_compare(const void *left, const void *right) {
    const struct slurm_node *a = left, *b = right;
    int order = strcmp(a->row_key, b->row_key);
    return order ? order : strverscmp(a->name, b->name);
}

static int nodes_fetch(struct sinfo *s, struct batch_client *c) {
    const Conclave__Admin__Agents *list = NULL;
    if (batch_call(c, API(list_agents, &list))) return c->err.code;
    s->nodes = arena_alloc(&c->arena, (list->n_agents + 1) * sizeof *s->nodes);
    CHECK(s->nodes);
    for (size_t i = 0; i < list->n_agents; i++) {
        struct slurm_node node;
        if (!node_from_agent(list->agents[i], &node) || !is_selected(s, &node)) continue;
        node.row_key = s->per_node ? "" : row_key_make(s, &node, &c->arena);
        if (!node.row_key) return err_set(&c->err, ERR_LIMIT, "the output is too large: request fewer fields");
        s->nodes[s->node_count++] = node;
    }
    qsort(s->nodes, s->node_count, sizeof *s->nodes, node_compare);
    return 0;
}

/* ---- output ---- */

static void header_print(const struct sinfo *s) {
    const time_t now = (time_t)(clock_wall_ms() / 1000);
    struct tm local;
    char date[40];
    if (s->is_long && localtime_r(&now, &local) && strftime(date, sizeof date, "%a %b %d %H:%M:%S %Y", &local))
        (void)puts(date);
    job_format_head_print(&s->format);
}

/* The default formats of --Node begin with the node name, which must not be truncated. */
static void name_column_widen(struct sinfo *s) {
    if (!s->per_node || s->summary || s->letters || s->names) return;
    for (size_t i = 0; i < s->node_count; i++) {
        int width = (int)strlen(s->nodes[i].name) + 1;
        if (width > s->format.columns[0].width) s->format.columns[0].width = width;
    }
}

static void row_print(struct sinfo *s, struct row row) {
    if (s->format.prefix_len) printf("%.*s", s->format.prefix_len, s->format.prefix);
    for (size_t i = 0; i < s->format.count; i++) {
        buf_clear(&s->text);
        node_field_append(row.nodes, row.count, s->format.columns[i].field, &s->text);
        CHECK(buf_append_byte(&s->text, '\0') == 0);
        text_plain((char *)s->text.data);
        format_cell_print(&s->format, i, (const char *)s->text.data, false);
    }
    (void)putchar('\n');
}

static int row_compare(const void *left, const void *right) {
    const struct slurm_node *a = ((const struct row *)left)->nodes, *b = ((const struct row *)right)->nodes;
    return a->state != b->state ? (int)a->state - (int)b->state : strverscmp(a->name, b->name);
}

static void table_print(struct sinfo *s) {
    struct row *rows = calloc(s->node_count + 1, sizeof *rows);
    size_t count = 0;
    CHECK(rows);
    for (size_t i = 0; i < s->node_count; i++) {
        if (i == 0 || s->per_node || strcmp(s->nodes[i].row_key, s->nodes[i - 1].row_key) != 0)
            rows[count++].nodes = &s->nodes[i];
        rows[count - 1].count++;
    }
    if (!s->per_node) qsort(rows, count, sizeof *rows, row_compare);
    if (!count && !s->per_node && !s->reasons) count = 1; /* A partition without nodes still has a row. */
    name_column_widen(s);
    if (!s->no_header) header_print(s);
    for (size_t i = 0; i < count; i++)
        row_print(s, rows[i]);
    free(rows);
}

int sinfo_main(int argc, char **argv) {
    struct sinfo s = {.states = "all", .format.style = STYLE_SQUEUE};
    struct batch_client c;
    if (options_read(&s, argc, argv) || slurm_client_begin(&c)) return 1;
    buf_init(&s.host_names, TEXT_BYTES);
    buf_init(&s.text, TEXT_BYTES);
    int status = values_read(&s, &c.err) || nodes_fetch(&s, &c) ? slurm_fail("%s", c.err.text) : 0;
    if (status == 0) table_print(&s);
    buf_done(&s.host_names);
    buf_done(&s.text);
    arena_done(&c.arena);
    return status || fflush(stdout) != 0;
}
