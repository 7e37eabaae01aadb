#!/bin/sh
# Creates the files for the muster-keys Secret in the current directory, which must be empty.
set -euC
umask 077
muster keygen broker --role broker >broker.pub
{
    muster keygen worker --role worker
    muster keygen scheduler --role client
    muster keygen alerts --role monitor
    muster keygen web --role admin
} >keys

# create_token NAME ROLE: saved without a newline, which would become part of a variable or header
create_token() {
    token=$(muster web token "$1" --role "$2" --tokens tokens)
    printf %s "$token" >"$1.token"
}
create_token admin operate
create_token app submit
create_token scaler read
