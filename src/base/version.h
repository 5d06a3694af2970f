/* SPDX-License-Identifier: Apache-2.0
 * The version of this build: three numbers and the commit, as in "0.2.0+1a2b3c4d".
 *
 * Only the program links the object that knows the commit (cmake/Commit.cmake), so a new commit compiles one file and
 * links one program. Everything else, and a tree that does not know its commit, has the three numbers alone. Those are
 * also the macro CONCLAVE_VERSION, for texts that need not tell builds apart. */
#ifndef CONCLAVE_BASE_VERSION_H
#define CONCLAVE_BASE_VERSION_H

#define VERSION_BYTES 20 /* with the terminator: what the masters' hello and the file `crash` have space for */

extern const char conclave_version[];

#endif
