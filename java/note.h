/* SPDX-License-Identifier: Apache-2.0
 * The library's log. It goes to stderr, as that of Mesos does. */
#ifndef CONCLAVE_JAVA_NOTE_H
#define CONCLAVE_JAVA_NOTE_H

/* Writes one line. Control characters become spaces, because the text may come from a server. */
void note(const char *format, ...) __attribute__((format(printf, 1, 2)));

#endif
