/* SPDX-License-Identifier: Apache-2.0 */
#include "services/spec/app_variables.h"
#include "wire/resources_marathon.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#define LABEL_NAME   "MARATHON_APP_LABEL_"
#define LABEL_BYTES  512  /* Marathon leaves a longer name or value out */
#define LABELS_BYTES 4096 /* for all of them, so that the task of the largest specification still fits */

char *app_time_text(uint64_t wall_ms, char ret[APP_TIME_BYTES]) {
    const time_t seconds = (time_t)(wall_ms / 1000);
    struct tm tm = {0};
    (void)gmtime_r(&seconds, &tm);
    size_t len = strftime(ret, APP_TIME_BYTES - 8, "%Y-%m-%dT%H:%M:%S", &tm);
    (void)snprintf(ret + len, APP_TIME_BYTES - len, ".%03uZ", (unsigned)(wall_ms % 1000));
    return ret;
}

static char upper(char c) {
    return (char)(c >= 'a' && c <= 'z' ? c - 'a' + 'A' : c);
}

/* Java prints a double with at least one decimal. */
static void amount_add(const struct app_launch *l, const char *name, const char *resource, bool whole) {
    int64_t milli = resources_amount(&l->policy->need.amounts, resource);
    char text[32];
    int len = snprintf(text, sizeof text, "%" PRId64 ".%03d", milli / 1000, (int)(milli % 1000));
    while (text[len - 1] == '0' && text[len - 2] != '.')
        len--;
    text[whole ? strcspn(text, ".") : (size_t)len] = '\0';
    l->add(l->ctx, name, text);
}

static void port_add(const struct app_launch *l, size_t index, const char *name, unsigned asked, unsigned number) {
    char key[SERVICE_NAME_MAX + 8], value[12];
    (void)snprintf(value, sizeof value, "%u", number);
    (void)snprintf(key, sizeof key, "PORT%zu", index);
    l->add(l->ctx, key, value);
    (void)snprintf(key, sizeof key, "PORT_%u", asked ? asked : number);
    l->add(l->ctx, key, value);
    if (!name) return;
    (void)snprintf(key, sizeof key, "PORT_%s", name);
    for (char *at = key; *at; at++)
        *at = upper(*at);
    l->add(l->ctx, key, value);
}

/* They have the ports of the host, also in a network. Ports that were added outside the app's list come last. */
static void ports_add(const struct app_launch *l) {
    const Conclave__Services__App *app = l->spec->app;
    char all[SPEC_PORTS_MAX * sizeof "65535,"] = "";
    size_t len = 0;
    for (size_t i = 0, mapped = 0; i < app->n_port_list || mapped < l->port_count; i++) {
        const Conclave__Services__AppPort *port = i < app->n_port_list ? app->port_list[i] : NULL;
        if (port && port->unmapped) port_add(l, i, port->name, port->unmapped, port->unmapped);
        if ((port && port->unmapped) || mapped == l->port_count) continue;
        unsigned asked = spec_network(l->spec) ? spec_port(l->spec, mapped).inside : port ? port->service_port : 0;
        port_add(l, i, port ? port->name : NULL, asked, l->host_ports[mapped]);
        len += (size_t)snprintf(all + len, sizeof all - len, "%s%u", len ? "," : "", l->host_ports[mapped++]);
    }
    if (len == 0) return;
    l->add(l->ctx, "PORTS", all);
    all[strcspn(all, ",")] = '\0';
    l->add(l->ctx, "PORT", all);
}

static void labels_add(const struct app_launch *l) {
    char names[LABELS_BYTES] = "", name[LABEL_BYTES] = LABEL_NAME;
    size_t len = 0, used = 0, start = strlen(LABEL_NAME);
    for (size_t i = 0; i < l->spec->n_labels; i++) {
        const Conclave__Services__Pair *label = l->spec->labels[i];
        size_t key_len = strlen(label->key), value_len = strlen(label->value), end = start;
        size_t bytes = start + 2 * key_len + value_len + 8;
        if (start + key_len >= LABEL_BYTES || value_len >= LABEL_BYTES || used + bytes > LABELS_BYTES) continue;
        bool gap = false;
        for (const char *at = label->key; *at; at++) {
            bool fits = strchr("ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_", upper(*at)) != NULL;
            if (fits || !gap) name[end++] = (char)(fits ? upper(*at) : '_');
            gap = !fits;
        }
        name[end] = '\0';
        used += bytes;
        l->add(l->ctx, name, label->value);
        len += (size_t)snprintf(names + len, sizeof names - len, "%s%s", len ? " " : "", name + start);
    }
    l->add(l->ctx, "MARATHON_APP_LABELS", names);
}

void app_variables_make(const struct app_launch *l) {
    char time[APP_TIME_BYTES];
    l->add(l->ctx, "MARATHON_APP_ID", l->spec->app->id);
    l->add(l->ctx, "MARATHON_APP_VERSION", app_time_text(l->version_wall_ms, time));
    if (l->spec->image) l->add(l->ctx, "MARATHON_APP_DOCKER_IMAGE", l->spec->image);
    amount_add(l, "MARATHON_APP_RESOURCE_CPUS", APP_FIELD_CPUS, false);
    amount_add(l, "MARATHON_APP_RESOURCE_MEM", APP_FIELD_MEM, false);
    amount_add(l, "MARATHON_APP_RESOURCE_DISK", APP_FIELD_DISK, false);
    amount_add(l, "MARATHON_APP_RESOURCE_GPUS", APP_FIELD_GPUS, true);
    l->add(l->ctx, "HOST", l->host);
    ports_add(l);
    labels_add(l);
}
