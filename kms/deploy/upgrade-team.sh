#!/bin/sh
# Upgrades a team's Helm release, and restarts one operator at a time. Run it beside network.toml.
# It stops if an operator does not serve again within $TIMEOUT seconds. Repeat it to continue or go back.
set -eu
release=${1:?"usage: upgrade-team.sh RELEASE [--set image=…] [--set-file config=team/operator.toml]"}
shift
chart=$(dirname "$0")/chart
timeout=${TIMEOUT:-600}

fail() {
  echo "error: $1" >&2
  exit 1
}

# Helm and kubectl must address the same namespace and cluster.
for option; do
  case $option in
    --set* | --values* | -f) ;;
    -*) fail "only --set…, --values and -f are passed to Helm. Select the namespace with \"kubectl config set-context\"" ;;
  esac
done
[ -r network.toml ] || fail "network.toml is not in this folder"

# Not --config: a held pod already mounts the new file, which its version may not be able to read.
serves() {
  kubectl exec "$1-0" -- node /app/dist/helper/cli/main.js kms status --url http://127.0.0.1:8000
}

# A failure of kubectl itself, such as a missing permission, says nothing about a running operator.
is_down() {
  output=$(serves "$1" 2>&1) && return 1
  case $output in
    *'command terminated with exit code '1[0-9][0-9]*) ;; # The check was killed, or did not start.
    *'command terminated with exit code'*) return 0 ;;
  esac
  ready=$(kubectl get "statefulset/$1" -o 'jsonpath={.status.readyReplicas}') && [ "${ready:-0}" = 0 ] ||
    fail "kubectl cannot check whether $1 serves, so no further operator was restarted.
$output"
}

await() {
  deadline=$(($(date +%s) + timeout))
  until output=$("$@" 2>&1); do
    [ "$(date +%s)" -lt "$deadline" ] || fail "the upgrade has stopped, and no further operator was restarted.
$output"
    sleep 2
  done
}

# Operators that are down go first: their restart costs nothing, and may repair them.
down='' up=''
for name in $(kubectl get statefulsets -l "app.kubernetes.io/part-of=$release" -o 'jsonpath={.items[*].metadata.name}'); do
  if is_down "$name"; then down="$down$name "; else up="$up$name "; fi
done
held=$down$up
[ -n "$held" ] || fail "this namespace has no team with the release name $release"

for name in $held; do
  # It may have recovered while others restarted.
  case " $down" in *" $name "*) is_down "$name" || up="$up$name " ;; esac
  case " $up" in *" $name "*)
    echo "Waiting until the set can spare $name"
    await eigenx-tee network status --min-tolerance 1
  esac
  held=${held#"$name "}
  helm upgrade "$release" "$chart" --reuse-values "$@" --set-string "held=$held" >/dev/null
  kubectl rollout status "statefulset/$name" --timeout "${timeout}s" >/dev/null ||
    fail "$name does not start, and no further operator was restarted"
  await serves "$name"
  echo "$name is upgraded, and serves"
done
