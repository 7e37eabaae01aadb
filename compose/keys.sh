#!/bin/sh
# Creates missing keys. Each service has its own volume containing the keys it needs.
# The muster command in that service uses muster.key.
set -eu
cd /all-keys

# generate_key FILE NAME OPTION...: creates FILE.new and prints the public key. The caller renames
# the file after saving the public key. If interrupted, the script tries again on the next start.
generate_key() {
    new=$1.new
    shift
    rm -f "$new"
    muster keygen "$@" --out "$new"
}

# ensure_key FILE NAME OPTION...: creates a key for a client or worker
ensure_key() {
    [ ! -e "$1" ] || return 0
    generate_key "$@" >>broker/keys
    mv "$1.new" "$1"
}

if [ ! -e broker/broker.key ]; then
    generate_key broker/broker.key broker --role broker >broker/broker.pub
    mv broker/broker.key.new broker/broker.key
fi
ensure_key broker/muster.key health --role monitor
ensure_key worker/worker.key worker --role worker
ensure_key worker/muster.key audit --role client --queue audit
ensure_key scheduler/muster.key scheduler --role client
ensure_key monitor/muster.key monitor --role monitor
ensure_key web/muster.key web --role admin
ensure_key admin/muster.key admin --role admin
if [ ! -e admin/web.token ]; then
    rm -f web/tokens
    muster web token admin --role operate --tokens web/tokens >admin/web.token.new
    mv admin/web.token.new admin/web.token
fi
for service in worker scheduler monitor web admin; do
    cp broker/broker.pub "$service/"
done
