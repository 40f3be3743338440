# shellcheck shell=bash
# The steps that fetch commits and find their pull requests. The caller sets `api_token`, `git_server` to the URL that may get it,
# and `error_prefix`. Its `find_merged COMMIT` sets `found` to words that begin with the number of a merged pull request.
: "${api_token?}" "${git_server?}" "${error_prefix?}"

checkout=${PLAN_FILE:-.}
until [[ -d $checkout ]]; do checkout=$(dirname "$checkout"); done
# In a container, the checkout often belongs to another user.
in_checkout() { git -C "$checkout" -c 'safe.directory=*' -c core.hooksPath=/dev/null "$@"; }
has_checkout() { in_checkout rev-parse --verify --quiet HEAD >/dev/null 2>&1; }
is_shallow() { [[ $(in_checkout rev-parse --is-shallow-repository) == true ]]; }

# ARGUMENT…. The token is in neither the list of processes nor the checkout. The empty value drops a stored header.
fetch() {
  local key=http.$git_server/.extraheader credential
  credential=$(printf 'x-access-token:%s' "$api_token" | base64 | tr -d '\n')
  GIT_TERMINAL_PROMPT=0 GIT_CONFIG_COUNT=2 GIT_CONFIG_KEY_0=$key GIT_CONFIG_VALUE_0='' GIT_CONFIG_KEY_1=$key \
    GIT_CONFIG_VALUE_1="Authorization: Basic $credential" in_checkout fetch --quiet --no-tags --no-recurse-submodules origin "$@"
}

# COMMIT. Merges the target branch's last commit into the checkout. Without it, the plan would undo what was merged since.
merge_target() {
  # A shallow checkout has no history, but its commit still names its parents.
  if in_checkout cat-file commit HEAD | sed '/^$/,$d' | grep -x "parent $1" >/dev/null ||
    in_checkout merge-base --is-ancestor "$1" HEAD 2>/dev/null; then
    return
  fi
  local depth=
  if is_shallow; then depth=--unshallow; fi
  if ! fetch ${depth:+"$depth"} "$1" "$(in_checkout rev-parse HEAD)"; then
    echo "${error_prefix}Cannot fetch the target branch, which has later commits. Update the pull request's branch."
    exit 1
  fi
  if ! in_checkout -c user.name=Formwork -c user.email=formwork@localhost merge --quiet --ff --no-edit --no-gpg-sign "$1" >/dev/null; then
    in_checkout merge --abort 2>/dev/null || true
    echo "${error_prefix}The pull request conflicts with its target branch, so it is not planned. Merge that branch, and push."
    exit 1
  fi
  echo "Merged the target branch at $1 into the checkout."
}

# Prints the commits of the branch just before the checked out one, oldest first.
earlier_commits() {
  local most=20
  has_checkout || return 0
  if is_shallow; then fetch "--deepen=$most" "$(in_checkout rev-parse HEAD)" >&2 || return 0; fi
  in_checkout rev-list --first-parent --reverse --skip=1 "--max-count=$most" HEAD
}

# COMMIT. For some seconds after a merge, a commit can look as if it was pushed without a pull request.
find_just_merged() {
  local pause
  for pause in 0 1 2 4 8 15 30; do
    sleep "$pause"
    find_merged "$1"
    if [[ ${found?} ]]; then return; fi
  done
}

# Sets `earlier` to the last merges before that of the pull request `number`, oldest first, as words NUMBER:COMMIT.
find_earlier_merges() {
  local commit merged
  earlier=
  for commit in $(earlier_commits); do
    find_merged "$commit"
    merged=${found%% *}
    # A rebase adds several commits, of which the last counts.
    if [[ $merged && $merged != "${number?}" ]]; then earlier="${earlier%" $merged":*} $merged:$commit"; fi
  done
}
