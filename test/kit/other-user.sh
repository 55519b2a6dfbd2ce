#!/usr/bin/env bash
# `other-user.sh FOLDER PROGRAM [ARGUMENT...]` runs a program as on a developer's own machine: as an
# unprivileged user, with umask 077, the newest Node and npm, and no /dev/shm. Needs root.
# That user becomes the owner of FOLDER, a scratch folder. $HOME must be inside FOLDER.
# $EIGENX_TEE_TEST_NODE names another Node program. An npm beside that program replaces the newest npm.
set -euo pipefail
folder=$1
shift

runtimes=/opt/eigenx-tee/runtimes
node=$(command -v "${EIGENX_TEE_TEST_NODE:-$runtimes/node}") || {
  echo 'no Node program: run .ci/install-runtimes, or correct EIGENX_TEE_TEST_NODE' >&2
  exit 2
}
npm=$(dirname "$node")/npm
[ -e "$npm" ] || npm=$runtimes/npm
npm=$(realpath "$npm")

mkdir -p "$folder"/{bin,dev,tmp}
ln -sf "$(realpath "$node")" "$folder/bin/node"
ln -sf "$npm" "$folder/bin/npm"
ln -sf "${npm%/*}/npx-cli.js" "$folder/bin/npx"
chown -hR 65534:65534 "$folder"

# Root's other settings name folders that the user cannot enter.
settings=("PATH=$folder/bin:/usr/local/bin:/usr/bin:/bin" "TMPDIR=$folder/tmp" LANG=C.UTF-8)
for name in HOME CI NO_COLOR VITEST_MAX_WORKERS NODE_EXTRA_CA_CERTS npm_config_registry \
  {http,https,no}_proxy {HTTP,HTTPS,NO}_PROXY; do
  [ -z "${!name-}" ] || settings+=("$name=${!name}")
done

exec unshare --mount --propagation private bash -ec '
  mount -t tmpfs -o mode=755 none "$0"
  cp -a /dev/{null,zero,random,urandom,tty,fd,stdin,stdout,stderr} "$0"
  mkdir "$0/pts"
  mount -t devpts -o newinstance,ptmxmode=666 none "$0/pts"
  ln -s pts/ptmx "$0/ptmx"
  mount --rbind "$0" /dev
  umask 077
  cd
  exec setpriv --reuid 65534 --regid 65534 --clear-groups env -i "$@"
' "$folder/dev" "${settings[@]}" "$@"
