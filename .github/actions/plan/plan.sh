#!/usr/bin/env bash
# Writes the plan as a comment into a file. Fails if the plan does, so that an earlier comment is not taken for current.
set -euo pipefail

# GitHub takes comments of 65,536 characters.
readonly most_bytes=60000
plan=$(mktemp "$RUNNER_TEMP/plan.XXXXXX")
comment=$(mktemp "$RUNNER_TEMP/comment.XXXXXX")

code=0
formwork ${PLAN_ENVIRONMENT:+"--environment=$PLAN_ENVIRONMENT"} plan --format markdown --detailed-exitcode \
  ${PLAN_STACK:+"--stack=$PLAN_STACK"} -- "$PLAN_FILE" >"$plan" || code=$?

{
  # The first line identifies the comment of these inputs.
  echo "<!-- formwork plan $(printf '%s\n' "$PLAN_FILE" "$PLAN_STACK" "$PLAN_ENVIRONMENT" | git hash-object --stdin) -->"
  run="$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/actions/runs/$GITHUB_RUN_ID"
  if ((code != 0 && code != 10)); then
    echo "**The plan failed** with exit code $code. The error is in [the run's log]($run)."
    echo
  fi
  if (($(wc -c <"$plan") > most_bytes)); then
    echo "The plan is too long for a comment. It is in [the run's log]($run)."
  else
    cat "$plan"
  fi
} >"$comment"

# The prefix keeps a line of the plan from being read as a command to the runner.
sed 's/^/| /; s/##\[/## [/g' "$plan"
echo "comment=$comment" >>"$GITHUB_OUTPUT"
case $code in
  0) echo changes=false >>"$GITHUB_OUTPUT" ;;
  10) echo changes=true >>"$GITHUB_OUTPUT" ;;
  *) exit "$code" ;;
esac
