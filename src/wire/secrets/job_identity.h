/* SPDX-License-Identifier: Apache-2.0
 * How a task finds its identity (docs/JOB-IDENTITY.md). Agents provide these names, and the CLI reads them. */
#ifndef CONCLAVE_WIRE_SECRETS_JOB_IDENTITY_H
#define CONCLAVE_WIRE_SECRETS_JOB_IDENTITY_H

#define JOB_MASTERS_VARIABLE      "CONCLAVE_JOB_MASTERS"
#define JOB_MASTERS_FILE_VARIABLE "CONCLAVE_JOB_MASTERS_FILE"
#define JOB_TOKEN_FILE_VARIABLE   "CONCLAVE_JOB_TOKEN_FILE"
#define JOB_CA_FILE_VARIABLE      "CONCLAVE_JOB_CA_FILE"

#define JOB_IDENTITY_MOUNT "/run/conclave-job" /* the directory of these files in a container */
#define JOB_MASTERS_FILE   "masters"
#define JOB_TOKEN_FILE     "token"
#define JOB_CA_FILE        "ca.pem"

#endif
