#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Adds a row, and answers with the count of all rows.
PGPASSWORD=$(cat /run/secrets/password)
export PGPASSWORD PGCONNECT_TIMEOUT=10
add='create table if not exists visits (); insert into visits default values'
if count=$(psql -h db -U visits -qAt -v ON_ERROR_STOP=1 -c "$add" -c 'select count(*) from visits'); then
    printf 'Content-Type: text/plain\r\n\r\n%s\n' "$count"
else
    printf 'HTTP/1.0 503 No database\r\n\r\n'
fi
