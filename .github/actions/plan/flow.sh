# shellcheck shell=bash disable=SC2034
# The part that GitHub and GitLab share: runs Formwork, and chooses the comment and the commit status.
#
# The caller sets PLAN_FILE, PLAN_STACK, PLAN_ENVIRONMENT and PLAN_COMMIT, perhaps PLAN_ALL and PLAN_ARGUMENTS, and these:
: "${mode?plan, submit, withdraw, queue or apply}" "${work?a private directory}" "${root?the directory of the checkout}"
: "${job?the name of this job}" "${run?the URL of its log}" "${error_prefix?the start of an error in that log}"
: "${repository?the URL of the repository}" "${number?the pull request, if any}" "${title?its title, if known}"
: "${is_latest?whether the commit to apply is the last of its branch}" "${earlier?the merges before it, as NUMBER:COMMIT}"
: "${page?the URL of the pull request}" "${author?its author, if known}" "${status_commit?the commit that gets its status}"

# The results of `run_flow`. `state` is that of a GitHub status. It and `comment`, a file, are empty if none is due.
comment='' changes='' review_id='' state='' description='' link=$run result=0
# A directory with a comment for each earlier merge that this job has settled, named by its number; or empty.
earlier_comments=''

# GitHub takes comments of 65,536 characters. Formwork cuts a plan to fit this limit, which leaves room for the lines above it.
readonly most_bytes=64500
plan=$work/plan
: >"$plan"
environment=${PLAN_ENVIRONMENT:-${FORMWORK_ENVIRONMENT:-}}
lacks_environment=false

# xargs splits the text at spaces and honours quotes, but expands and runs nothing of it.
arguments=()
if [[ $PLAN_STACK ]]; then arguments+=("--stack=$PLAN_STACK"); fi
if [[ ${PLAN_ARGUMENTS:-} == *[![:space:]]* ]]; then
  xargs printf '%s\0' <<<"$PLAN_ARGUMENTS" >"$work/arguments"
  while IFS= read -r -d '' argument; do arguments+=("$argument"); done <"$work/arguments"
fi

# The source of all formae is the file that lists them.
is_all=${PLAN_ALL:-false}
if [[ $is_all == true ]]; then
  if [[ $PLAN_FILE =~ \.(pkl|json)$ ]]; then PLAN_FILE=$(dirname "$PLAN_FILE"); fi
  PLAN_FILE=${PLAN_FILE%/}/formwork.json
  PLAN_FILE=${PLAN_FILE#./}
fi

# The source as both jobs name it, however each spells its path.
path=$PLAN_FILE
[[ $path == /* ]] || path=$PWD/$path
# The checkout lacks a source that the pull request deletes, or that it adds and never merges. Only its name is left then.
if [[ -d $path || ! -e $path && ! $path =~ \.(pkl|json|ya?ml)$ ]]; then path=$path/main.pkl; fi
has_source=true
[[ -e $path ]] || has_source=false
# Terraform roots on their own backends need no such file.
if [[ $is_all == true && $mode == plan && $(find "$(dirname "$path")" \( -name '*.tf' -o -name '*.tofu' \) -print -quit 2>/dev/null) ]]; then
  has_source=true
fi
path=$(sed -E ':again
s#/\.?/#/#
t again' <<<"$path")
directory=$(dirname "$path")
[[ -d $directory ]] || directory=.
path=${path#"$root"/}

# Inputs may come from a pull request's paths, so only plain characters reach Markdown and the outputs.
describe() {
  printf '%s' "$1${PLAN_STACK:+, stack $PLAN_STACK}${environment:+, environment $environment}" |
    LC_ALL=C tr -c 'A-Za-z0-9 ,./_-' '?'
}
context="formwork: $(describe "$path")"
context=${context:0:250}

# A commit that was pushed without a pull request has reviews of its own.
origin=${repository#*://}
origin=${origin:0:120}${number:+#$number}
[[ $number ]] || origin+=@${PLAN_COMMIT:0:12}
review_source=$origin:$(printf '%s\n' "$repository" "$path" "$PLAN_STACK" "$environment" | cksum | cut -d ' ' -f 1)

# Copies text to the log so that the runner reads no line of it as a command.
log() { tr '\r' '\n' | sed 's/^/| /; s/##\[/## [/g'; }

# FILE ARGUMENT…. Runs Formwork with its result going to the file, and sets `code`.
formwork_into() {
  code=0
  { formwork ${PLAN_ENVIRONMENT:+"--environment=$PLAN_ENVIRONMENT"} "${@:2}" >"$1"; } 2>&1 | log || code=$?
}

# FILE ARGUMENT…. The same, for a command that takes the source and the job's further arguments.
with_source() {
  local file=$PLAN_FILE here=$PWD
  if [[ $is_all == true ]]; then
    # Without its directory, Formwork would take the formae of a project above it.
    code=1
    if [[ $has_source == true ]] && cd "$directory"; then
      formwork_into "$@" --formwork-all ${arguments[@]+"${arguments[@]}"}
      cd "$here" || exit
    fi
    return 0
  fi
  # A forma's properties are flags only if the command names its file.
  if ((${#arguments[@]})) && [[ -f $file/main.pkl ]]; then file=$file/main.pkl; fi
  formwork_into "$@" ${arguments[@]+"${arguments[@]}"} -- "$file"
}

# ARGUMENT…. Runs a command that names no file, and so finds the project by its directory. The result is in $work/answer.
ask() (
  cd "$directory" || exit
  if [[ $lacks_environment == true ]]; then unset PLAN_ENVIRONMENT FORMWORK_ENVIRONMENT; fi
  formwork_into "$work/answer" "$@"
  exit "$code"
)

# [FLAG…]. Writes the plan to $plan, and sets `code` and `changes`.
make_plan() {
  with_source "$plan" plan --format markdown --detailed-exitcode "$@"
  # Secrets are masked in logs, but not in comments. This catches a mistake; code that encodes the value gets past it.
  local text name
  text=$(<"$plan")
  for name in FORMWORK_TOKEN SOAT_TOKEN FORMWORK_ID_TOKEN FORMWORK_INSTANCE_KEY FORMWORK_DATABASE_URL \
    ACTIONS_ID_TOKEN_REQUEST_TOKEN; do
    if [[ ${!name:-} && $text == *"${!name}"* ]]; then
      echo "${error_prefix}The plan is withheld, since it shows $name. Wrap the value in \`formae.value(…).opaque\`."
      : >"$plan"
      code=1
    fi
  done
  log <"$plan"
  case $code in
    0) changes=false ;;
    10) changes=true ;;
  esac
}

# Plans and submits. Sets `submitted` to the id of the review, which ends the plan's text.
submit_plan() {
  local message="${number:+Pull request }$origin${title:+: ${title:0:200}}"
  local -x FORMWORK_PULL_REQUEST=${number:+$page} FORMWORK_PULL_REQUEST_AUTHOR=$author FORMWORK_PULL_REQUEST_COMMIT=''
  if [[ $mode == submit ]]; then FORMWORK_PULL_REQUEST_COMMIT=$status_commit; fi
  # With the prefix `formwork-`, a forma's property of the same name cannot take a flag.
  make_plan --formwork-submit "--formwork-review-source=$review_source" "-m${message//[[:cntrl:]]/ }"
  submitted=
  if [[ $changes == true && $(tail -n 1 "$plan") =~ .*(review_[A-Za-z0-9]+) ]]; then submitted=${BASH_REMATCH[1]}; fi
}

# [ID]. Reads the reviews of this source, and selects one.
read_review() {
  local listed=0
  ask review list --json --limit 100 "--review-source=$review_source" || listed=$?
  # The checkout may lack the project or its environment. The name of the reviews' source has that environment anyway.
  if ((listed == 2)) && [[ $environment && $lacks_environment == false ]]; then
    lacks_environment=true
    read_review "$@"
    return
  fi
  ((listed == 0)) || return
  mv "$work/answer" "$work/reviews"
  select_review "${1:-}"
}

# ID. Sets `link` and the `review_` variables from a review that was read; without an id, from the newest.
select_review() {
  local fields url server=${FORMWORK_URL:-}
  fields=$(jq --raw-output --arg id "$1" '.data | map(select($id == "" or .id == $id)) | first // {}
    | [.id, .status, .outcome, .operation_id, .status == "rejected" and .decided_by != .submitted_by, .url]
    | map(. // "" | tostring) | join("|")' "$work/reviews") || return
  IFS='|' read -r review_id review_status review_outcome review_operation review_is_refused url <<<"$fields"
  url=${url:-${server%/}/ui/reviews/$review_id}
  link=$run
  if [[ $review_id && $url =~ ^https?://[A-Za-z0-9._~:/%-]+$ ]]; then link=$url; fi
}

# STATUS. Prints the id of the newest review with this status, among those that were last read.
newest_review() { jq --raw-output --arg status "$1" '.data | map(select(.status == $status)) | first | .id // empty' "$work/reviews"; }

# REASON [ID]. Withdraws the open reviews that were last read, other than this one. Sets `withdrawn` to their number.
withdraw() {
  local open id refusal failed=0
  withdrawn=0
  for open in $(jq --raw-output '.data[] | select(.status == "pending" or .status == "approved")
    | .status + ":" + .id' "$work/reviews"); do
    id=${open#*:} refusal=0
    [[ $id != "${2:-}" ]] || continue
    ask review reject "$id" "--comment=$1" || refusal=$?
    if ((refusal == 0)); then
      withdrawn=$((withdrawn + 1))
    elif [[ $mode == submit && $open == pending:* ]] && ((refusal == 5)); then
      # Anyone who may plan can submit under this source, and must not block the pull request that way.
      echo "Another account's review of this source stays pending. An approver can run \`formwork review reject $id\`."
    else
      echo "${error_prefix}Cannot withdraw a review of this source. Ask an approver to run \`formwork review reject $id\`."
      failed=1
    fi
  done
  return "$failed"
}

# Whether the selected review has left stacks waiting, or may have because it cannot be read.
leaves_waiting() {
  [[ $is_all == true ]] || return
  ! { ask review show --json "$review_id" && jq --exit-status '.waiting | length == 0' "$work/answer" >/dev/null; }
}

# Whether the last plan that was to be submitted has nothing but stacks that wait.
only_waits() { [[ $is_all == true && $changes == true && -z $submitted ]]; }

# STATE DESCRIPTION [MORE]. The description has fixed words only, and at most 140 characters.
conclude() {
  state=$1 description=$2
  summary="**$2**${3:+ $3}"
  if [[ $link != "$run" ]]; then summary+=" See [the review]($link)."; fi
  if [[ $state == error ]]; then summary+=" The error is in [the run's log]($run)." link=$run; fi
  if [[ $state == error || $state == failure && $mode == apply ]]; then result=1; fi
  echo "$2${3:+ $3}"
}

plan_only() {
  make_plan
  if [[ -z $changes ]]; then
    summary="**The plan failed** with exit code $code. The error is in [the run's log]($run)."
    result=$code
  fi
}

on_push() {
  submit_plan
  local planned=$code kept=
  if ! read_review "$submitted"; then
    conclude error "The reviews cannot be read, so an earlier one may still be open."
    return
  fi
  if [[ $changes == true ]] && ! only_waits; then kept=$review_id; else review_id='' link=$run; fi
  # The server outdates an earlier review only if this push has a plan for the same stacks.
  if ! withdraw "Withdrawn after a later push to the pull request." "$kept"; then
    conclude error "An earlier review cannot be withdrawn."
  elif [[ -z $changes ]]; then
    conclude error "The plan failed with exit code $planned."
    result=$planned
  elif [[ $changes == false ]]; then
    conclude success "No changes, so there is nothing to approve."
  elif only_waits; then
    conclude failure "Stacks wait for outputs that no listed forma is going to set."
    result=1
  elif [[ $review_status == approved ]]; then
    conclude success "The plan is approved." "It is applied after the merge."
  else
    conclude pending "The plan waits for approval." "If this status stays pending after that, run the job again."
  fi
}

on_close() {
  if ! read_review || ! withdraw "The pull request was closed without a merge."; then
    conclude error "The pull request is closed, but its review cannot be withdrawn."
    return
  fi
  local applied
  applied=$(newest_review applied)
  if [[ $applied ]]; then
    select_review "$applied"
    conclude failure "The pull request is closed without a merge, but its review was applied." \
      "The target branch lacks those changes, so its next plan undoes them. Reopen and merge it to keep them."
    result=1
  elif ((withdrawn > 0)); then
    conclude failure "The pull request is closed, and its review is withdrawn."
  fi
}

# A queue's commit also has the changes that wait before it, so its plan is compared only after the merge.
on_queue() {
  if ! read_review || ! select_review "$(newest_review approved)"; then
    conclude error "The reviews cannot be read."
  elif [[ $review_status == approved || $review_outcome == succeeded ]]; then
    conclude success "The plan is approved."
  elif jq --exit-status --arg context "$context" 'any(. == $context)' <<<"${PLAN_UNCHANGED:-[]}" >/dev/null; then
    review_id='' link=$run
    conclude success "No changes, so there is nothing to approve."
  else
    conclude failure "The pull request has no approved review. Run its job again, and have the plan approved."
    result=1
  fi
}

check_out() { git -C "$top" -c 'safe.directory=*' -c core.hooksPath=/dev/null checkout --quiet --detach "$1"; }

# COMMIT. Whether the checkout still has the lines of an earlier commit. Git would not merge an edit of adjacent lines either.
has_edits_of() (
  cd "$(git -C "$directory" -c 'safe.directory=*' rev-parse --show-toplevel)" || exit
  git -c 'safe.directory=*' diff-tree --patch --binary --unified=1 "$1^" "$1" >"$work/edits" || exit
  [[ ! -s $work/edits ]] || git -c 'safe.directory=*' apply --cached --reverse --check "$work/edits" 2>/dev/null
)

# ID COMMIT. Sets `is_wanted` to whether the checked out source still makes each change of a merge's review. Fails if that is not known.
compare_with_source() {
  ask review show --json "$1" || return
  with_source "$work/wanted" plan --output-consumer machine >"$work/warnings"
  if ((code != 0)); then
    cat "$work/warnings"
    return 1
  fi
  # Every edit of a root changes its checksum, so the update of a module call counts as the changes of its objects.
  is_wanted=$(jq --slurp 'def parts: if .resource_type == "TERRAFORM::Module::Call" and .action == "update"
      then null, (.inner_changes[]? | [.address, .action] + ([], (.properties[]? | [.name, .after]))) else .diff.desired end;
    def changes: (.changes // [] | map(select(.action != "no-op") | [.stack, .logical_id, .resource_type, .action] + (parts | [.])))
      + (.settings // [] | map([.kind, .stack, .name, .after]));
    (.[0].answer.plan | changes) - (.[1] | .plan // . | changes) == []' "$work/answer" "$work/wanted")
  # Those do not show an edit of its code alone, such as a script.
  if jq --exit-status 'any(.answer.plan.changes[]?; .resource_type == "TERRAFORM::Module::Call"
    and (.action == "update" or (.properties + .settings | length) > 0))' "$work/answer" >/dev/null && ! has_edits_of "$2"; then
    is_wanted=false
  fi
}

# NUMBER TEXT. Writes the comment that the job of an earlier merge would have left.
comment_on_earlier() {
  earlier_comments=$work/earlier
  mkdir -p "$earlier_comments"
  {
    comment_heading
    echo "$2 See [the run's log]($run)."
  } >"$earlier_comments/$1"
}

# NUMBER ID. Withdraws the review of an earlier merge, which would make changes that the branch no longer has.
withdraw_reverted() {
  local reason="A later commit has reverted or altered its changes."
  if ask review reject "$2" "--comment=$reason"; then
    echo "Withdrew the review of pull request $1. $reason"
    comment_on_earlier "$1" "**Not applied: the review is withdrawn.** $reason"
  else
    echo "${error_prefix}Cannot withdraw the review of pull request $1. $reason Ask an approver to run \`formwork review reject $2\`."
    result=1
  fi
}

# NUMBER:COMMIT ID. Applies the review of an earlier merge from its own commit.
apply_earlier() {
  local top head here=$PWD
  top=$(git -C "$directory" -c 'safe.directory=*' rev-parse --show-toplevel)
  head=$(git -C "$top" -c 'safe.directory=*' rev-parse HEAD)
  check_out "${1#*:}" || return 0
  echo "Applying the review of pull request ${1%:*}, which was merged earlier."
  with_source "$work/applied" apply "--formwork-review=$2"
  log <"$work/applied"
  check_out "$head"
  cd "$here" || exit
  if ((code == 0)); then
    caught_up+=" ${page%/*}/${1%:*}"
    comment_on_earlier "${1%:*}" "**Applied** by the job of a later commit."
  elif [[ $is_all == true ]] && ask review show --json "$2" && jq --exit-status '.outcome == "succeeded"' "$work/answer" >/dev/null; then
    caught_up+=" ${page%/*}/${1%:*}"
    comment_on_earlier "${1%:*}" "**Applied in part** by the job of a later commit, which plans the stacks that had to wait."
  else
    comment_on_earlier "${1%:*}" "**The apply failed** with exit code $code, in the job of a later commit."
  fi
}

# [ID]. Whether this merge's approved review has all outstanding changes, as one does that was submitted after the earlier merges.
covers_earlier() {
  [[ $1 ]] || return
  with_source "$work/applied" apply "--formwork-review=$1" --simulate >/dev/null
  ((code == 0))
}

# [ID]. Settles the open reviews of earlier merges. A merge queue pushes several at once, and of several waiting jobs only
# the last is run.
catch_up() {
  [[ $earlier ]] || return 0
  local merge kind open is_wanted
  for kind in approved pending; do
    ask review list --json --limit 100 --status "$kind" || return 0
    mv "$work/answer" "$work/$kind"
  done
  for merge in $earlier; do
    for open in $(jq --raw-output --arg source "${origin%[#@]*}#${merge%:*}:${review_source##*:}" \
      '.data[] | select(.source == $source) | .status + ":" + .id' "$work/approved" "$work/pending"); do
      compare_with_source "${open#*:}" "${merge#*:}" || continue
      if [[ $is_wanted == false ]]; then
        # Applying an earlier review may have outdated this one.
        if jq --exit-status '.status == "pending" or .status == "approved"' "$work/answer" >/dev/null; then
          withdraw_reverted "${merge%:*}" "${open#*:}"
        fi
      elif [[ $open == pending:* ]] || covers_earlier "$1"; then
        included+=" ${merge%:*}"
      else
        apply_earlier "$merge" "${open#*:}"
      fi
    done
  done
}

# Applies the open review that was last read. Fails if there is more to do than report that.
apply_review() {
  with_source "$work/applied" apply "--formwork-review=$review_id"
  log <"$work/applied"
  if ((code == 0)); then
    changes=true
    conclude success "Applied."
  elif ! read_review "$review_id"; then
    conclude error "The apply failed with exit code $code, and its review cannot be read."
  elif [[ $review_status == pending ]] && ((code == 5)); then
    conclude failure "Not applied: the plan waits for approval. Run this job again after that."
  elif [[ $review_status == pending || $review_status == approved ]] && ((code != 3)); then
    conclude error "Not applied: the apply failed with exit code $code."
  else
    return 1
  fi
}

on_merge() {
  if ! read_review; then
    conclude error "Not applied: the reviews cannot be read."
    return
  fi
  # Anyone who may plan can submit under this source, and must not hide an approved review that way.
  local newest=$review_id approved
  approved=$(newest_review approved)
  catch_up "$approved"
  if [[ $approved && $approved != "$newest" && $review_status != applied ]]; then
    select_review "$approved"
    if apply_review; then return; fi
    [[ $review_status == applied ]] || select_review "$newest"
  fi
  if [[ $review_status == pending || $review_status == approved ]] && apply_review; then return; fi
  # An operation outlives the job that started it.
  if [[ $review_outcome == running ]]; then
    ask watch-operation "$review_operation" || true
    if ! read_review "$review_id" || [[ $review_outcome == running ]]; then
      conclude error "The apply has not finished. Run this job again for its result."
      return
    fi
  fi
  if [[ $review_outcome == succeeded ]] && leaves_waiting; then
    plan_after_merge "Applied, but stacks had to wait for its outputs."
  elif [[ $review_outcome == succeeded && $is_latest != true ]]; then
    conclude success "Applied."
  else
    plan_after_merge
  fi
}

# [CAUSE]. Plans a merged source that has no review to apply, and submits that plan if it is the next thing to approve.
plan_after_merge() {
  local cause has_failed=false
  case $review_status/$review_outcome in
    /*) cause="Not applied: this commit has no review." ;;
    applied/succeeded) cause=${1:-The review was applied earlier.} ;;
    applied/*) cause="The apply failed or was canceled." has_failed=true ;;
    rejected/*) cause="Not applied: the review was rejected or withdrawn." ;;
    outdated/*) cause="Not applied: the review is outdated." ;;
    *) cause="Not applied: the merged source does not plan the same as the review." ;;
  esac
  [[ $has_failed == false || $link == "$run" ]] || local advice="The failure is in [its review]($link)."
  [[ $review_status != outdated || $link == "$run" ]] || local advice="The reason is in [the outdated review]($link)."
  # The plan of an earlier commit would undo the later ones, and an approver's rejection stands.
  local submits=false
  if [[ $is_latest == true && $review_is_refused != true ]]; then
    submits=true
    submit_plan
  else
    make_plan
  fi

  local planned=$code kept=
  if [[ -z $changes ]]; then
    conclude error "$cause The plan failed with exit code $planned."
  elif [[ $changes == false && $has_failed == true ]]; then
    conclude failure "$cause No changes are left."
  elif [[ $changes == false && $review_outcome == succeeded ]]; then
    conclude success "Applied."
  elif [[ $changes == false ]]; then
    review_id='' link=$run
    conclude success "No changes, so there is nothing to apply."
  elif [[ $submits == true ]] && only_waits; then
    conclude failure "$cause Stacks wait for outputs that no listed forma is going to set."
  elif [[ $submits == true ]] && read_review "$submitted"; then
    kept=$review_id
    conclude failure "$cause Approve the new review, and run this job again." "${advice:-}"
  elif [[ $submits == true ]]; then
    conclude error "$cause A new review was submitted, but cannot be read."
    return
  elif [[ $is_latest == true ]]; then
    conclude failure "$cause Revert the change, or open another pull request."
  else
    conclude failure "$cause The job of the branch's last commit takes over."
    return
  fi
  # The job may lack the permission for a review that somebody has submitted by hand.
  if [[ $changes ]]; then withdraw "The merged source does not plan the same." "$kept" || true; fi
}

comment_heading() {
  # The first line identifies the comment of this job and these inputs.
  local kind=plan identity subject
  [[ $mode != apply ]] || kind=apply
  identity=$(printf '%s\n' "$job" "$PLAN_FILE" "$PLAN_STACK" "$environment" | cksum)
  subject=$(describe "$PLAN_FILE")
  echo "<!-- formwork $kind $identity -->"
  echo "For \`${subject:0:300}\` at $PLAN_COMMIT."
  echo
}

write_comment() {
  comment=$work/comment
  {
    comment_heading
    if [[ $summary ]]; then printf '%s\n\n' "$summary"; fi
    if (($(wc -c <"$plan") > most_bytes)); then
      echo "The plan is too long for a comment. It is in [the run's log]($run)."
    else
      cat "$plan"
    fi
  } >"$comment"
}

explain_missing_source() {
  local advice="The source does not exist: check the file that this job names. If you have deleted it, its resources remain."
  advice+=" To delete them, run \`formwork destroy --stack NAME --submit\` for each of its stacks. Then remove this job."
  summary+=" $advice"
  echo "$error_prefix$advice"
}

run_flow() {
  local merge
  summary='' caught_up='' included=''
  case $mode in
    plan) plan_only ;;
    submit) on_push ;;
    withdraw) on_close ;;
    queue) on_queue ;;
    apply) on_merge ;;
  esac
  if [[ $has_source == false && $mode =~ ^(plan|submit|apply)$ ]] && ((result != 0)); then explain_missing_source; fi
  if [[ $state == success ]]; then
    for merge in $included; do comment_on_earlier "$merge" "**Applied** with the review of a later commit."; done
  fi
  if [[ $caught_up ]]; then summary+=" This job first applied the earlier merges of$caught_up."; fi
  if [[ $mode != queue ]] && [[ $mode != withdraw || $state ]]; then write_comment; fi
}
