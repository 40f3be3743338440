#!/usr/bin/env bash
# Replaces this token's earlier comment with the same first line, or adds one.
set -euo pipefail

work=$(mktemp -d "$RUNNER_TEMP/github.XXXXXX")
trap 'rm -rf "$work"' EXIT
issues="repos/$GITHUB_REPOSITORY/issues"

# METHOD PATH [OPTION…]. Sets `status`, and writes the response to $work/response.
request() {
  asked="$1 /$2"
  # On standard input, the token is not in the list of processes.
  status=$(curl --silent --show-error --max-time 60 --request "$1" "$GITHUB_API_URL/$2" "${@:3}" \
    --header @- --header 'Content-Type: application/json' \
    --output "$work/response" --write-out '%{http_code}' <<<"Authorization: Bearer $GH_TOKEN")
}

require_success() {
  [[ $status == 2?? ]] && return
  local hint="Run the job again."
  [[ $status == 40[134] ]] && hint="Give the job the permission \`pull-requests: write\`, or check \`github-token\`."
  echo "::error::Cannot comment with the plan: GitHub answered $asked with status $status. $hint"
  exit 1
}

# A personal token comments as its user. A job's or an app's token has none, gets 403, and comments as a bot.
login=
request GET user
if [[ $status != 403 ]]; then
  require_success
  login=$(jq --raw-output .login "$work/response")
fi

earlier=
for ((page = 1; ; page++)); do
  request GET "$issues/$PULL_REQUEST/comments?per_page=100&page=$page"
  require_success
  earlier=$(jq --arg first "$(head -n 1 "$COMMENT_FILE")" --arg login "$login" '
    map(select(if $login == "" then .user.type == "Bot" else .user.login == $login end)
      | select(.body // "" | startswith($first))) | first | .id // empty' "$work/response")
  count=$(jq length "$work/response")
  if [[ $earlier ]] || ((count < 100)); then break; fi
done

jq --null-input --rawfile body "$COMMENT_FILE" '{$body}' >"$work/request"
if [[ $earlier ]]; then
  request PATCH "$issues/comments/$earlier" --data-binary "@$work/request"
else
  request POST "$issues/$PULL_REQUEST/comments" --data-binary "@$work/request"
fi
# No setting of the job gives a fork's token the right to write. An earlier comment must not stay unnoticed, though.
if [[ $status == 403 && $FROM_FORK == true && -z $earlier ]]; then
  echo "::warning::A pull request from a fork cannot get a comment. The plan is in the log of this job."
else
  require_success
fi
