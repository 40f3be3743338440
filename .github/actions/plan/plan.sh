#!/usr/bin/env bash
# Writes the plan as a comment into a file. If the plan fails, the comment says so, and this script fails too.
set -euo pipefail

# GitHub takes comments of 65,536 characters. Formwork cuts a plan to fit this limit, which leaves room for the lines above it.
readonly most_bytes=64500
plan=$(mktemp "$RUNNER_TEMP/plan.XXXXXX")
comment=$(mktemp "$RUNNER_TEMP/comment.XXXXXX")

# Copies text to the log so that the runner reads no line of it as a command.
log() { tr '\r' '\n' | sed 's/^/| /; s/##\[/## [/g'; }

code=0
{
  formwork ${PLAN_ENVIRONMENT:+"--environment=$PLAN_ENVIRONMENT"} plan --format markdown --detailed-exitcode \
    ${PLAN_STACK:+"--stack=$PLAN_STACK"} -- "$PLAN_FILE" >"$plan"
} 2>&1 | log || code=$?

# GitHub masks secrets in logs, but not in comments. This catches a mistake; code that encodes the value gets past it.
text=$(<"$plan")
for name in FORMWORK_TOKEN SOAT_TOKEN FORMWORK_ID_TOKEN FORMWORK_INSTANCE_KEY FORMWORK_DATABASE_URL; do
  if [[ ${!name:-} && $text == *"${!name}"* ]]; then
    echo "::error::The plan is withheld, since it shows $name. Wrap the value in \`formae.value(…).opaque\`."
    : >"$plan"
    code=1
  fi
done

environment=${PLAN_ENVIRONMENT:-${FORMWORK_ENVIRONMENT:-}}
# The first line identifies the comment of this job and these inputs.
identity=$(printf '%s\n' "$GITHUB_WORKFLOW" "$GITHUB_JOB" "$PLAN_FILE" "$PLAN_STACK" "$environment" | cksum)
# Inputs may come from a pull request's paths, so only plain characters reach the Markdown.
subject=$(printf '%s' "$PLAN_FILE${PLAN_STACK:+, stack $PLAN_STACK}${environment:+, environment $environment}" |
  LC_ALL=C tr -c 'A-Za-z0-9 ,./_-' '?')
run="$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/actions/runs/$GITHUB_RUN_ID"
{
  echo "<!-- formwork plan $identity -->"
  echo "For \`${subject:0:300}\` at $PLAN_COMMIT."
  echo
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

log <"$plan"
echo "comment=$comment" >>"$GITHUB_OUTPUT"
case $code in
  0) echo changes=false >>"$GITHUB_OUTPUT" ;;
  10) echo changes=true >>"$GITHUB_OUTPUT" ;;
  *) exit "$code" ;;
esac
