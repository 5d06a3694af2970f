/* SPDX-License-Identifier: Apache-2.0
 * Converts between Mesos Resource messages and struct resources. The doubles of resources become thousandths here.
 * Pure: no I/O, no clock. */
#ifndef CONCLAVE_WIRE_RESOURCES_MESOS_H
#define CONCLAVE_WIRE_RESOURCES_MESOS_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "mesos/v1/mesos.pb-c.h"
#include "wire/arena.h"
#include "wire/json_write.h"
#include "wire/resources.h"

/* llround(value * 1000): the fixed point of the Mesos interface. ERR_INVALID for NaN, infinities, negative numbers and
 * more than 10^15; minus zero is zero. `what` names the value in the error. */
int scalar_to_milli(double value, const char *what, int64_t *ret, struct err *err);
/* The double that Mesos clients expect for a fixed-point value: whole part plus thousandths. */
double scalar_from_milli(int64_t milli);

/* Adds up `n` messages: scalars of one name are summed, ranges and sets are joined, zero scalars are ignored.
 * ERR_INVALID or ERR_LIMIT with the resource named: a bad name, a wrong or missing value, TEXT type, a fraction of a
 * gpu, ranges or sets that overlap, or what is not plain (reservations, a role other than *, volumes and disk
 * sources, revocable, shared, provided by a provider). An allocation_info is accepted and dropped.
 * `ret` need not be initialised; it is the caller's to free (resources_done) after success only. */
int resources_from_mesos(size_t n, Mesos__V1__Resource *const *messages, struct resources *ret, struct err *err);

/* The same, but it takes reservations and persistent volumes, in the older format of Mesos or in the newer one. */
int resources_from_mesos_reserved(size_t n, Mesos__V1__Resource *const *messages, struct resources *ret,
                                  struct err *err);

/* The numbers of a task's ports in the order in which its framework gave them, which a set does not keep. Returns how
 * many there are, at most `max`. */
size_t resources_mesos_ports(size_t n, Mesos__V1__Resource *const *messages, uint16_t *ret, size_t max);
/* The same for the TaskInfo that resources_to_mesos makes of `r`. Returns 0 without memory. */
size_t resources_mesos_ports_of(const struct resources *r, uint16_t *ret, size_t max);

/* The parts as messages in the arena, in the order of the set. Role "*" and type are always set; allocation_info holds
 * `allocation_role` unless that is NULL. ERR_LIMIT or ERR_NOMEM if the arena refuses. *ret is NULL when *ret_n is 0. */
int resources_to_mesos(const struct resources *r, const char *allocation_role, struct arena *arena, size_t *ret_n,
                       Mesos__V1__Resource ***ret);

/* A reserved part comes in both formats, as far as the older one can say it. This leaves the one of an offer to a
 * framework with RESERVATION_REFINEMENT, or without. */
void resources_mesos_format(size_t n, Mesos__V1__Resource *const *messages, bool refinement);

/* The object that /state of Mesos has: {"cpus":4,"gpus":0,"mem":1024,"disk":0,"licences":3,"ports":"[31000-32000]"}. */
void resources_json_summary(struct json_writer *w, const struct resources *r);
/* An object with one of those for each role that has something reserved, or with the role's array of messages. */
void resources_json_by_role(struct json_writer *w, const struct resources *r, bool messages);
/* The array of Resource messages, without a role that they are allocated to. */
void resources_json_messages(struct json_writer *w, const struct resources *r);

#endif
