#!/bin/sh
# Usage, in the app's folder: sh gate.sh NAME [options of "release status"]
# If operators serve release/, commits its pod.yaml to the branch deploy/NAME, which Argo CD or Flux syncs.
set -eu
branch=refs/heads/deploy/$1
shift
eigenx-tee release status release/ --check --refuse-secrets "$@"
blob=$(git hash-object -w release/pod.yaml)
tree=$(printf '100644 blob %s\tpod.yaml\n' "$blob" | git mktree)
parent=$(git ls-remote origin "$branch" | cut -f1)
if [ -n "$parent" ]; then
  git fetch --quiet origin "$branch"
  [ "$tree" != "$(git rev-parse "$parent^{tree}")" ] || exit 0
fi
commit=$(git -c user.name=gate -c user.email=gate@localhost commit-tree "$tree" ${parent:+-p "$parent"} -m 'Deploy the served release')
git push --quiet origin "$commit:$branch"
