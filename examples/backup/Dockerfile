# SPDX-License-Identifier: Apache-2.0
ARG RESTIC=restic/restic:0.18.1
# pg_dump must be at least as new as the database.
ARG POSTGRES=postgres:17

FROM $RESTIC AS restic

FROM $POSTGRES
COPY --from=restic /usr/bin/restic /usr/bin/
COPY --from=restic /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY backup.sh /usr/bin/backup
ENTRYPOINT ["backup"]
CMD ["snapshots"]
STOPSIGNAL SIGTERM
