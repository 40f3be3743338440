#!/usr/bin/env bash
# Finds the pull request of this run, and decides what the run is to do: plan, submit, withdraw, queue, apply or skip.
set -euo pipefail
# shellcheck source=.github/actions/plan/github.sh
source "$(dirname "$0")/github.sh"
git_server=$GITHUB_SERVER_URL error_prefix=::error::
# shellcheck source=.github/actions/plan/git.sh
source "$(dirname "$0")/git.sh"

output() { printf '%s\n' "$@" >>"$GITHUB_OUTPUT"; }
event() { jq --raw-output "$1 // empty" "$GITHUB_EVENT_PATH"; }

refuse() {
  echo "::error::$1"
  exit 1
}

skip() {
  echo "$1"
  output mode=skip
  exit
}

for value in "${PLAN_ALL:-}" "$PLAN_SUBMIT" "$PLAN_APPLY"; do
  [[ $value =~ ^(true|false|)$ ]] || refuse "The inputs \`all\`, \`submit\` and \`apply\` must be true or false."
done
repository="repos/$GITHUB_REPOSITORY"
number=$(event .pull_request.number)
queued=$(event .merge_group.head_ref)

# REF. Sets `tip` to the last commit of a branch.
find_tip() {
  requests_to "find the branch's last commit" "contents: read"
  request GET "$repository/git/ref/$(jq --null-input --raw-output --arg ref "$1" '$ref | split("/")[1:] | map(@uri) | join("/")')"
  require_success
  tip=$(jq --raw-output .object.sha "$work/response")
}

# COMMIT. Sets `found` to the number, the head and the author of the pull request that it merged. A squash or a rebase makes
# commits that the pull request never had, and only GitHub knows where they came from.
find_merged() {
  requests_to "find the merged pull request" "pull-requests: write"
  search "$repository/commits/$1/pulls" 'map(select(.merged_at and "refs/heads/\(.base.ref)" == env.GITHUB_REF))
    | first // empty | "\(.number) \(.head.sha) \(.user.login // "")"'
}

read_pull_request() {
  requests_to "read the pull request" "pull-requests: write"
  request GET "$repository/pulls/$number"
  require_success
}

# BRANCH. A repeated job gets the merge commit of its first run.
update_checkout() {
  if has_checkout; then
    find_tip "refs/heads/$1"
    merge_target "$tip"
  else
    echo "::warning::The source is not a git checkout, so the plan may lack later commits of the target branch."
  fi
}

if [[ $PLAN_APPLY == true ]]; then
  if [[ $number || $queued || $GITHUB_REF == refs/heads/gh-readonly-queue/* ]]; then
    refuse "A job cannot apply before the merge. Use \`apply\` in a job for the event \`push\` of your main branch."
  fi
  find_just_merged "$GITHUB_SHA"
  read -r number head author <<<"$found"
  [[ $head != "$GITHUB_SHA" ]] || head=
  find_tip "$GITHUB_REF"
  latest=false earlier=
  if [[ $tip == "$GITHUB_SHA" ]]; then
    latest=true
    find_earlier_merges
  fi
  output mode=apply "number=$number" "commits=$GITHUB_SHA $head" "latest=$latest" fork=false "author=$author" "earlier=$earlier"
  exit
fi

if [[ $PLAN_SUBMIT == true && $queued ]]; then
  [[ $queued =~ /pr-([0-9]+)-[0-9a-f]+$ ]] || refuse "The merge queue's branch names no pull request."
  number=${BASH_REMATCH[1]}
  read_pull_request
  requests_to "read the commit status" "statuses: write"
  request GET "$repository/commits/$(jq --raw-output .head.sha "$work/response")/status?per_page=100"
  require_success
  # A pull request without changes has no review, and only its status says so.
  unchanged=$(jq --compact-output '[.statuses[] | select(.state == "success" and (.description // "" | startswith("No changes")))
    | .context]' "$work/response")
  output mode=queue "number=$number" "commits=$GITHUB_SHA" "unchanged=$unchanged"
  exit
fi

fork=false
[[ $(event .pull_request.head.repo.full_name) == "$GITHUB_REPOSITORY" ]] || fork=true
head=$(event .pull_request.head.sha)
output "number=$number" "commits=$head" "fork=$fork" "author=$(event .pull_request.user.login)"
# GitHub starts no `pull_request` run while there is a conflict, so a close also comes as `pull_request_target`. The checkout
# of that run is the default branch, whose plan is not the pull request's.
may_plan=true
[[ ${GITHUB_EVENT_NAME:-}/$(event .action) != pull_request_target/closed ]] || may_plan=false
if [[ $PLAN_SUBMIT != true || -z $number ]]; then
  [[ $may_plan == true ]] || skip "The pull request was closed, so it is not planned."
  if [[ $(event .pull_request.state) == open ]]; then update_checkout "$(event .pull_request.base.ref)"; fi
  output mode=plan
  exit
fi
if [[ $fork == true ]]; then
  skip "::warning::A pull request from a fork is not planned. Its plan is submitted for review after the merge."
fi

# A run can be late, or repeated. It must not bring back the plan of an earlier push or of a closed pull request.
read_pull_request
case $(jq --raw-output 'if .merged then "merged" elif .state == "closed" then "closed" else .head.sha end' "$work/response") in
  merged) skip "The pull request is merged, so its review is left to the job that applies." ;;
  closed) output mode=withdraw ;;
  "$head")
    [[ $may_plan == true ]] || skip "The pull request is open again, so its review stays."
    update_checkout "$(jq --raw-output .base.ref "$work/response")"
    output mode=submit
    ;;
  *) skip "::notice::The pull request has a later push, so this one is not submitted." ;;
esac
