/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/drills/availability.h"

static uint64_t since_fault(int64_t ms) {
    return ms > 0 ? (uint64_t)ms : 0;
}

bool availability_is_down(const Availability *a, int64_t now_ms) {
    return since_fault(now_ms) > a->last_up_ms + OUTAGE_MIN_MS;
}

void availability_up(Availability *a, int64_t now_ms) {
    if (availability_is_down(a, now_ms)) {
        uint64_t length_ms = since_fault(now_ms) - a->last_up_ms;
        if (!a->total_ms) a->from_ms = a->last_up_ms;
        if (length_ms > a->longest_ms) a->longest_ms = length_ms;
        a->total_ms += length_ms;
        a->until_ms = since_fault(now_ms);
    }
    a->last_up_ms = since_fault(now_ms);
}

/* A proxy responds with 404 while it has no route, so a client error is a success only if it is the usual response. */
void availability_response(Availability *a, int64_t now_ms, uint32_t status) {
    if (status == 0 || status >= 500) return;
    if (now_ms < 0 && (!a->probed || status < a->usual_status)) {
        a->probed = true;
        a->usual_status = status;
    }
    if (a->probed && (status < 400 || status == a->usual_status)) availability_up(a, now_ms);
}

void availability_take_worse(Availability *a, const Availability *other) {
    if (other->total_ms <= a->total_ms) return;
    a->total_ms = other->total_ms;
    a->longest_ms = other->longest_ms;
    a->from_ms = other->from_ms;
    a->until_ms = other->until_ms;
    if (other->until_ms > a->last_up_ms) a->last_up_ms = other->until_ms; /* so that no outage counts twice */
    if (other->failed_probes > a->failed_probes) a->failed_probes = other->failed_probes;
}

static uint64_t time_missed(const Observation *o, int64_t now_ms) {
    return now_ms > o->elapsed_ms ? since_fault(now_ms) - since_fault(o->elapsed_ms) : 0;
}

void observation_skip(Observation *o, int64_t now_ms) {
    uint64_t missed_ms = time_missed(o, now_ms);
    for (size_t i = 0; i < o->n_checks; i++)
        if (!availability_is_down(o->checks[i], o->elapsed_ms)) o->checks[i]->last_up_ms += missed_ms;
    o->unobserved_ms += missed_ms;
    o->elapsed_ms = now_ms;
}

void observation_adopt(Observation *o, const Observation *other) {
    const int64_t now_ms = o->elapsed_ms;
    uint64_t age_ms = time_missed(other, now_ms);
    uint64_t unobserved_ms = other->unobserved_ms + (age_ms > BLIND_MIN_MS ? age_ms : 0);
    if (other->drill != o->drill || other->n_checks != o->n_checks || unobserved_ms >= o->unobserved_ms) return;
    for (size_t i = 0; i < o->n_checks; i++) {
        const ProtobufCMessage own = o->checks[i]->base; /* the other's unknown fields are only borrowed */
        *o->checks[i] = *other->checks[i];
        o->checks[i]->base = own;
    }
    o->elapsed_ms = other->elapsed_ms;
    observation_skip(o, now_ms);
    o->unobserved_ms = unobserved_ms;
}
