#!/usr/bin/env bash
# Runs Formwork, and leaves the comment and the commit status to the steps that follow. If that fails, they say so, and this
# script fails too.
set -euo pipefail

mode=${PLAN_MODE:-plan}
[[ $mode != skip ]] || exit 0
work=$(mktemp -d "$RUNNER_TEMP/plan.XXXXXX")
root=${GITHUB_WORKSPACE:-$PWD}
job=$(printf '%s\n' "$GITHUB_WORKFLOW" "$GITHUB_JOB")
run="$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/actions/runs/$GITHUB_RUN_ID"
repository="$GITHUB_SERVER_URL/$GITHUB_REPOSITORY"
number=${PULL_REQUEST:-}
is_latest=${PLAN_IS_LATEST:-}
page=$repository/pull/$number
author=${PLAN_AUTHOR:-}
status_commit=$PLAN_COMMIT
earlier=${PLAN_EARLIER:-}
title=
[[ $mode != submit ]] || title=$(jq --raw-output '.pull_request.title // ""' "$GITHUB_EVENT_PATH")
error_prefix=::error::
# shellcheck source=.github/actions/plan/flow.sh
source "$(dirname "$0")/flow.sh"

run_flow
printf '%s\n' "comment=$comment" ${changes:+"changes=$changes"} "review=$review_id" "state=$state" "context=$context" \
  "description=$description" "link=$link" ${earlier_comments:+"earlier-comments=$earlier_comments"} >>"$GITHUB_OUTPUT"
exit "$result"
