/* SPDX-License-Identifier: Apache-2.0
 * Where `conclave init` and `conclave join` store a host's certificates and keys. */
#ifndef CONCLAVE_NET_TLS_PATHS_H
#define CONCLAVE_NET_TLS_PATHS_H

#define HOST_TLS_DIR     "/var/lib/conclave-tls"
#define HOST_MASTER_DIR  HOST_TLS_DIR "/master"
#define HOST_AGENT_DIR   HOST_TLS_DIR "/agent"
#define HOST_MASTER_CA   HOST_MASTER_DIR "/ca.pem"
#define HOST_MASTER_CERT HOST_MASTER_DIR "/master.pem"
#define HOST_CA_KEY      HOST_MASTER_DIR "/ca.key"
#define HOST_AGENT_CA    HOST_AGENT_DIR "/ca.pem"
#define HOST_AGENT_CERT  HOST_AGENT_DIR "/agent.pem"
#define HOST_PUBLIC_CA   "/etc/conclave/ca.pem"

#endif
