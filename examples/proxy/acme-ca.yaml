# SPDX-License-Identifier: Apache-2.0
# Merge this file with compose.yaml if the ACME server has a certificate from a private CA.
services:
  traefik:
    environment:
      LEGO_CA_CERTIFICATES: /acme-ca.pem
    configs: [{source: acme-ca, target: /acme-ca.pem}]

configs:
  acme-ca:
    file: ${ACME_CA_FILE:?set it to the path of the CA certificate}
