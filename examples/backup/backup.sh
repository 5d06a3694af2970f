#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# backup save | restore [SNAPSHOT] | RESTIC-COMMAND...
# A snapshot has the database as /backup/database.dump, and the volume as /backup/files.
set -eu
set -a
# shellcheck source=/dev/null
. /run/secrets/restic_env
set +a
PGPASSWORD=$(cat /run/secrets/db_password)
export PGPASSWORD RESTIC_CACHE_DIR=/tmp/restic
dump=/backup/database.dump

save() {
    restic cat config >/dev/null 2>&1 || restic init
    restic unlock # A run that lost its machine has left a lock. Those of living runs stay.
    # From a pipe, restic would also save what a failed pg_dump has left. It finds unchanged rows only if uncompressed.
    pg_dump --format=custom --compress=0 --file=$dump
    # restic keeps snapshots for each host name, and each run has another one.
    restic backup --host "$PGDATABASE" /backup
    restic forget --host "$PGDATABASE" --keep-last 3 --keep-daily 7 --keep-weekly 4 --keep-monthly 12 --prune
}

# The database comes last, and in one transaction, so that a restore that was cut short can be repeated.
restore() {
    tables=$(psql -Atc 'select count(*) from pg_stat_user_tables')
    if [ "$tables" != 0 ]; then
        echo "The database $PGDATABASE has tables, so nothing was restored. Restore into an empty one." >&2
        exit 1
    fi
    restic restore --host "$PGDATABASE" --target / --verify "$1"
    sync
    pg_restore --single-transaction --no-owner --no-privileges --dbname="$PGDATABASE" $dump
    echo "The database and the files are restored."
}

case $1 in
save) save ;;
restore) restore "${2:-latest}" ;;
*) exec restic "$@" ;;
esac
