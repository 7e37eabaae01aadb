#!/bin/bash
# Starts PostgreSQL. The first start creates $POSTGRES_USER, and a database of the same name.
set -eu
if [ ! -e "$PGDATA/PG_VERSION" ]; then
    initdb --username="$POSTGRES_USER" --pwfile=<(echo "$POSTGRES_PASSWORD")
    echo 'host all all all scram-sha-256' >>"$PGDATA/pg_hba.conf"
    postgres --single postgres <<<"CREATE DATABASE \"$POSTGRES_USER\""
fi
exec postgres -c listen_addresses='*'
