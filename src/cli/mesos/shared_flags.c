/* SPDX-License-Identifier: Apache-2.0
 * The flags that master and agent of Mesos have in common, and the forms of their values. */
#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

#include "base/number.h"
#include "cli/mesos/verdicts.h"

#define DURATION_MS_MAX 1e13 /* Mesos counts nanoseconds in 63 bits. */
#define STDERR_ONLY     "the log goes to stderr, line by line, where the journal or a redirection keeps it"

const char *given_value(const struct translation *t, const char *name) {
    for (size_t i = 0; i < t->given_count; i++)
        if (!strcmp(t->given[i].flag->name, name)) return *t->given[i].value ? t->given[i].value : NULL;
    return NULL;
}

const char *flag_subject(const struct translation *t, const struct mesos_flag *flag) {
    return arena_text(t->arena, "--%s", flag->name);
}

int mesos_duration_parse(const char *text, uint64_t *ret_ms, struct err *err) {
    static const struct {
        const char *name;
        double ms;
    } units[] = {{"ns", 1e-6},  {"us", 1e-3},   {"ms", 1},       {"secs", 1e3},
                 {"mins", 6e4}, {"hrs", 3.6e6}, {"days", 864e5}, {"weeks", 6048e5}};
    const char *unit = text + strspn(text, "0123456789.");
    char *end = NULL;
    double number = strtod(text, &end);
    for (size_t i = 0; end == unit && unit > text && i < sizeof units / sizeof *units; i++) {
        double ms = number * units[i].ms;
        if (strcmp(unit, units[i].name) != 0 || ms > DURATION_MS_MAX) continue;
        *ret_ms = (uint64_t)(ms + 0.999);
        return 0;
    }
    return err_set(err, ERR_INVALID, "'%.40s' is no duration such as 500ms, 15secs, 10mins, 2hrs, 3days or 1weeks",
                   text);
}

int take_duration_checked(struct translation *t, const struct mesos_flag *flag, const char *value, struct err *err) {
    uint64_t ms;
    (void)t, (void)flag;
    return mesos_duration_parse(value, &ms, err);
}

const char *advertised_ip(const struct translation *t) {
    const char *ip = given_value(t, "advertise_ip");
    if (!ip) ip = given_value(t, "ip");
    return ip && strcmp(ip, "0.0.0.0") != 0 ? ip : NULL;
}

static int take_ip(struct translation *t, const struct mesos_flag *flag, const char *value, struct err *err) {
    struct in_addr address;
    (void)t, (void)flag;
    return inet_pton(AF_INET, value, &address) == 1 ? 0
                                                    : err_set(err, ERR_INVALID, "'%.40s' is no IPv4 address", value);
}

static int take_port(struct translation *t, const struct mesos_flag *flag, const char *value, struct err *err) {
    uint64_t port = 0;
    (void)t, (void)flag;
    if (number_parse(value, strlen(value), UINT16_MAX, &port) && port > 0) return 0;
    return err_set(err, ERR_INVALID, "'%.40s' is no port from 1 to 65535", value);
}

/* A master or an agent that starts has run the command, and has its result as --ip. */
static int take_discovery(struct translation *t, const struct mesos_flag *flag, const char *value, struct err *err) {
    (void)value, (void)err;
    if (t->importing)
        remark_add(t, flag_subject(t, flag), NOTED,
                   "an import runs no command; give what it prints to conclave init or conclave join as --advertise");
    return 0;
}

static int take_lookup(struct translation *t, const struct mesos_flag *flag, const char *value, struct err *err) {
    (void)flag, (void)err;
    if (!strcmp(value, "false") && !given_value(t, "hostname") && advertised_ip(t))
        setting_put(t, "hostname", advertised_ip(t));
    return 0;
}

static int take_level(struct translation *t, const struct mesos_flag *flag, const char *value, struct err *err) {
    static const struct pair levels[] = {{"INFO", "info"}, {"WARNING", "warn"}, {"ERROR", "error"}};
    for (size_t i = 0; i < sizeof levels / sizeof *levels; i++) {
        if (strcmp(value, levels[i].name) != 0) continue;
        setting_put(t, flag->setting, levels[i].value);
        return 0;
    }
    return err_set(err, ERR_INVALID, "'%.40s' is not INFO, WARNING or ERROR", value);
}

/* The files of Mesos stay as they are, for the way back. Its packages also give master and agent the same directory. */
static int take_work_dir(struct translation *t, const struct mesos_flag *flag, const char *value, struct err *err) {
    bool master = t->program == MESOS_MASTER;
    int len = (int)strlen(value) - (value[strlen(value) - 1] == '/');
    (void)flag, (void)err;
    setting_put(t, master ? "data-dir" : "work-dir",
                arena_text(t->arena, "%.*s/conclave-%s", len, value, master ? "master" : "agent"));
    return 0;
}

/* A setting has one line. */
static int take_domain(struct translation *t, const struct mesos_flag *flag, const char *value, struct err *err) {
    char *line = arena_strndup(t->arena, value, strlen(value));
    if (!line) return err_set(err, ERR_NOMEM, "out of memory");
    for (char *at = line; (at = strpbrk(at, "\r\n"));)
        *at = ' ';
    setting_put(t, flag->setting, line);
    return 0;
}

const struct mesos_flag shared_flags[] = {
    {"version", HONOURED, "prints the versions of Mesos' interfaces and of Conclave", SWITCH},
    {"work_dir", HONOURED, "all files are in its subdirectory conclave-master or conclave-agent",
     .take = take_work_dir},
    {"ip", HONOURED, "the address to listen on; LIBPROCESS_IP counts too", .take = take_ip},
    {"ip_discovery_command", HONOURED, "runs at each start, and prints that address", .take = take_discovery},
    {"port", HONOURED, "the port for HTTP", .take = take_port},
    {"advertise_ip", HONOURED, "the address that others use", .take = take_ip},
    {"advertise_port", HONOURED, "the port that others use; that of a master must be its --port", .take = take_port},
    {"hostname", HONOURED, "the name that frameworks and people see", .setting = "hostname"},
    {"hostname_lookup", HONOURED, "false makes the address that name; DNS is never asked for one", SWITCH,
     .take = take_lookup},
    {"domain", HONOURED, "region and zone", .kind = VALUE_PATH, .take = take_domain, .setting = "domain"},
    {"logging_level", HONOURED, "INFO, WARNING or ERROR", .take = take_level, .setting = "log-level"},

    {"quiet", NOTED, STDERR_ONLY, SWITCH_OFF},
    {"log_dir", NOTED, STDERR_ONLY, .kind = VALUE_TEXT},
    {"logbufsecs", NOTED, STDERR_ONLY, .harmless = "0"},
    {"external_log_file", NOTED, STDERR_ONLY, .kind = VALUE_TEXT},
    {"initialize_driver_logging", NOTED, STDERR_ONLY, SWITCH},
    {"memory_profiling", NOTED, "there is no profiler of memory", SWITCH_OFF},
    {"zk_session_timeout", NOTED, NO_ZOOKEEPER, .kind = VALUE_TEXT},

    {"authenticate_http_readonly", GUARDED, NEEDS_USERS, SWITCH_OFF},
    {"authenticate_http_readwrite", GUARDED, NEEDS_USERS, SWITCH_OFF, .former = "authenticate_http"},

    {"firewall_rules", REFUSED,
     "single addresses cannot be closed; remove it, and give each user only the rights needed", .harmless = "{}"},
    {"http_authenticators", REFUSED, NO_MODULES, .harmless = "basic"},
    {"modules", REFUSED, NO_MODULES, .kind = VALUE_PATH},
    {"modules_dir", REFUSED, NO_MODULES, .kind = VALUE_PATH},
    {"hooks", REFUSED, NO_MODULES, .kind = VALUE_TEXT},
    {"master_detector", REFUSED, NO_MODULES, .kind = VALUE_TEXT},
    {0},
};
