#!/bin/sh
# Runs a command with the app's mnemonic in MNEMONIC, as EigenCompute does. Needs curl.
set -eu
socket=${EIGENX_SIMULATOR_ENDPOINT:-/run/eigenx/eigenx.sock}
get_mnemonic() {
  curl -fsS --noproxy '*' --retry 5 --retry-all-errors -H 'eigenx-request: true' -d '' "$@" \
    http://127.0.0.1:8010/GetMnemonic
}
# There is a socket with helper_access, a helper sidecar or the simulator. Other pods use the port.
if [ -d "${socket%/*}" ]; then response=$(get_mnemonic --unix-socket "$socket"); else response=$(get_mnemonic); fi
MNEMONIC=${response#*\"mnemonic\":\"}
MNEMONIC=${MNEMONIC%%\"*}
export MNEMONIC
exec "$@"
