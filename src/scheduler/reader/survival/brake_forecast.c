/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/survival/brake_forecast.h"

#include "scheduler/state/silence.h"

static bool is_counted(const struct agent *agent) {
    return agent->status == AGENT_ACTIVE && !agent->shutdown_wall_ms && !agent->down;
}

static bool may_be_silent(const struct view *view, const struct agent *agent) {
    return view_agent_silent(view, agent->number) || soft_agent(view->soft, agent->number)->flapping;
}

static void silent_add(struct brake_forecast *f, const struct agent *agent) {
    f->silent_zone = f->silent == 0 || !strcmp(f->silent_zone, agent->zone) ? agent->zone : "";
    f->silent++;
}

static void responding_add(struct brake_forecast *f, const struct agent *agent) {
    for (unsigned i = 0; *agent->zone && i < FORECAST_ZONES; i++) {
        if (!f->responding_zones[i]) f->responding_zones[i] = agent->zone;
        if (!strcmp(f->responding_zones[i], agent->zone)) return;
    }
}

void brake_forecast_init(struct brake_forecast *forecast, const struct view *view) {
    *forecast = (struct brake_forecast){.view = view, .silent_zone = ""};
    for (const struct agent *a = NULL; (a = state_agent_next(view->state, a ? a->number : 0));) {
        if (!is_counted(a)) continue;
        forecast->counted++;
        if (may_be_silent(view, a))
            silent_add(forecast, a);
        else
            responding_add(forecast, a);
    }
}

void brake_forecast_lose(struct brake_forecast *forecast, const struct agent *agent) {
    if (is_counted(agent) && !may_be_silent(forecast->view, agent)) silent_add(forecast, agent);
}

uint64_t brake_forecast_ms(const struct brake_forecast *forecast) {
    const struct soft *soft = forecast->view->soft;
    unsigned other_zones = 0;
    for (unsigned i = 0; i < FORECAST_ZONES && forecast->responding_zones[i]; i++)
        other_zones += strcmp(forecast->responding_zones[i], forecast->silent_zone) != 0;
    if (*forecast->silent_zone && other_zones >= 2) return 0;
    return silence_brakes(forecast->silent, forecast->counted, soft->brake_percent) ? soft->brake_ms : 0;
}
