#!/usr/bin/env bash
# Replaces the bot's earlier comment with the same first line, or adds one.
set -euo pipefail

issues="repos/$GITHUB_REPOSITORY/issues"
earlier=$(gh api --paginate "$issues/$PULL_REQUEST/comments" | jq --slurp --arg first "$(head -n 1 "$COMMENT_FILE")" \
  '[.[][] | select(.user.type == "Bot" and (.body | startswith($first)))] | last | .id // empty')
if [[ $earlier ]]; then
  gh api --silent --method PATCH "$issues/comments/$earlier" --field "body=@$COMMENT_FILE"
else
  gh api --silent --method POST "$issues/$PULL_REQUEST/comments" --field "body=@$COMMENT_FILE"
fi
