/* SPDX-License-Identifier: Apache-2.0
 * The parts of the scheduler API's calls and events that the library reads or builds. The v0 messages of the Java
 * driver have the same bytes as the v1 messages, so nothing is translated. Pure: no I/O, no clock. */
#ifndef CONCLAVE_JAVA_MESSAGES_H
#define CONCLAVE_JAVA_MESSAGES_H

#include "pb.h"

#define MESSAGE_BYTES_MAX (64u << 20) /* of a call or an event; protobuf for Java has the same limit */

/* Values of enums in proto/mesos. */
enum call_type {
    CALL_SUBSCRIBE = 1,
    CALL_TEARDOWN = 2,
    CALL_ACCEPT = 3,
    CALL_DECLINE = 4,
    CALL_REVIVE = 5,
    CALL_KILL = 6,
    CALL_ACKNOWLEDGE = 8,
    CALL_RECONCILE = 9,
    CALL_MESSAGE = 10,
    CALL_REQUEST = 11,
    CALL_SUPPRESS = 12,
    CALL_ACCEPT_INVERSE = 13,
    CALL_DECLINE_INVERSE = 14,
    CALL_UPDATE_FRAMEWORK = 17,
};
enum event_type {
    EVENT_SUBSCRIBED = 1,
    EVENT_OFFERS = 2,
    EVENT_RESCIND = 3,
    EVENT_UPDATE = 4,
    EVENT_MESSAGE = 5,
    EVENT_FAILURE = 6,
    EVENT_ERROR = 7,
    EVENT_INVERSE_OFFERS = 9,
    EVENT_RESCIND_INVERSE = 10,
};
enum { OPERATION_TYPE_LAUNCH = 1, CAPABILITY_PARTITION_AWARE = 5, CAPABILITY_MULTI_ROLE = 6 };

/* Field numbers, one line for each message. ONLY_FIELD is for ids, lists and other messages with a single field. */
enum { ONLY_FIELD = 1 };
enum { CALL_FRAMEWORK_ID = 1, CALL_TYPE = 2 };
enum { SUBSCRIBE_INFO = 1, SUBSCRIBE_SUPPRESSED = 2, SUBSCRIBE_CONSTRAINTS = 3 }; /* and UpdateFramework */
enum { ACCEPT_OFFERS = 1, ACCEPT_OPERATIONS = 2, ACCEPT_FILTERS = 3 };
enum { DECLINE_OFFERS = 1, DECLINE_FILTERS = 2 };
enum { TARGET_TASK = 1, TARGET_AGENT = 2 }; /* Kill and Reconcile.Task */
enum { MESSAGE_AGENT = 1, MESSAGE_EXECUTOR = 2, MESSAGE_DATA = 3 };
enum { SUBSCRIBED_ID = 1, SUBSCRIBED_HEARTBEAT = 2, SUBSCRIBED_MASTER = 3 };
enum { FAILURE_AGENT = 1, FAILURE_EXECUTOR = 2, FAILURE_STATUS = 3 };
enum { OPERATION_TYPE = 1, OPERATION_LAUNCH = 2, OPERATION_LAUNCH_GROUP = 7, OPERATION_ID = 12 };
enum { OFFER_ID = 1 };
enum { TASK_NAME = 1, TASK_ID = 2, TASK_AGENT = 3 };
enum { STATUS_TASK = 1, STATUS_STATE = 2, STATUS_AGENT = 5, STATUS_UUID = 11 };
enum { INFO_USER = 1, INFO_ID = 3, INFO_ROLE = 6, INFO_HOSTNAME = 7, INFO_CAPABILITIES = 10, INFO_ROLES = 12 };
enum { CREDENTIAL_PRINCIPAL = 1, CREDENTIAL_SECRET = 2 };

/* Returns an empty buffer for one message. */
struct buf message_new(void);

/* The body of a call or an event is the nested message that belongs to its type. It is absent for unlisted types. */
uint64_t call_type_of(struct span call);
struct span call_body(struct span call);
uint64_t event_type_of(struct span event);
struct span event_body(struct span event);
const char *call_type_name(uint64_t type);
/* Turns a body into a call, in place. */
void call_wrap(struct buf *body, enum call_type type);
/* Returns an event whose body has this one field. */
struct buf event_new(enum event_type type, struct span field);

/* Writes the body of the ACKNOWLEDGE for a TaskStatus. Returns false if the status needs none. */
bool acknowledge_put(struct buf *body, struct span status);
/* Adds a task to the body of a RECONCILE. */
void reconcile_put(struct buf *body, struct span task_id, struct span agent_id);
/* Returns a copy of a RECONCILE with only the next tasks of `rest`, as many as a master takes. `rest` is advanced. */
struct buf reconcile_part(struct span call, struct span *rest);
/* Calls `visit` with each TaskInfo that a call launches. */
void call_visit_tasks(struct span call, void (*visit)(void *ctx, struct span task), void *ctx);
/* Keeps LAUNCH, LAUNCH_GROUP and operations with an id, which can be sent twice. Returns how many others it removed. */
size_t call_make_repeatable(struct buf *call);
/* Returns the UPDATE for a TaskInfo that was launched while there was no master. */
struct buf event_task_lost(struct span task, bool partition_aware, uint64_t wall_ms);
/* Returns whether a TaskStatus has the form in which a master answers a RECONCILE of an unknown task. */
bool status_says_unknown(struct span status);
/* Returns the UPDATE for a TaskStatus, with another message. */
struct buf event_with_message(struct span status, struct span message);

#endif
