name: Formwork plan
description: >-
  Plans a pull request and keeps the plan in one comment. It can also submit the plan for review, and apply it after the
  merge. The runner needs formwork, git, curl and jq.

inputs:
  file:
    description: The Pkl file, project directory or template
    default: main.pkl
  all:
    description: Use all formae that formwork.json lists, or else all Terraform roots, as one plan. `file` is then the project's directory, in which Formwork runs.
    default: "false"
  stack:
    description: The name of a template's formation
    default: ""
  environment:
    description: An environment of the project's formwork.json
    default: ""
  arguments:
    description: Further arguments of `plan` and `apply`, such as `--var-file prod.json`. Quote those with spaces.
    default: ""
  submit:
    description: On a pull request, submit the plan for review and set a commit status. Withdraw it when the pull request closes.
    default: "false"
  apply:
    description: On a push, apply the approved review of the merged pull request if the source plans the same
    default: "false"
  github-token:
    description: A token that may write to pull requests, and with `submit` or `apply` to statuses
    default: ${{ github.token }}

outputs:
  changes:
    description: Whether the plan has changes, true or false
    value: ${{ steps.plan.outputs.changes }}
  review:
    description: With `submit` or `apply`, the id of the review
    value: ${{ steps.plan.outputs.review }}

runs:
  using: composite
  steps:
    - id: locate
      shell: bash
      run: bash "$GITHUB_ACTION_PATH/locate.sh"
      env:
        PLAN_FILE: ${{ inputs.file }}
        PLAN_ALL: ${{ inputs.all }}
        PLAN_SUBMIT: ${{ inputs.submit }}
        PLAN_APPLY: ${{ inputs.apply }}
        GH_TOKEN: ${{ inputs.github-token }}
    # A step of its own, so that the GitHub token is not in the planned code's environment.
    - id: plan
      shell: bash
      run: bash "$GITHUB_ACTION_PATH/plan.sh"
      env:
        PLAN_FILE: ${{ inputs.file }}
        PLAN_ALL: ${{ inputs.all }}
        PLAN_STACK: ${{ inputs.stack }}
        PLAN_ENVIRONMENT: ${{ inputs.environment }}
        PLAN_COMMIT: ${{ github.event.pull_request.head.sha || github.sha }}
        PLAN_ARGUMENTS: ${{ inputs.arguments }}
        PLAN_AUTHOR: ${{ steps.locate.outputs.author }}
        PLAN_EARLIER: ${{ steps.locate.outputs.earlier }}
        PLAN_UNCHANGED: ${{ steps.locate.outputs.unchanged }}
        PLAN_MODE: ${{ steps.locate.outputs.mode }}
        PLAN_IS_LATEST: ${{ steps.locate.outputs.latest }}
        PULL_REQUEST: ${{ steps.locate.outputs.number }}
    - if: ${{ !cancelled() && steps.plan.outputs.state }}
      shell: bash
      run: bash "$GITHUB_ACTION_PATH/status.sh"
      env:
        STATUS_COMMITS: ${{ steps.locate.outputs.commits }}
        STATUS_STATE: ${{ steps.plan.outputs.state }}
        STATUS_CONTEXT: ${{ steps.plan.outputs.context }}
        STATUS_DESCRIPTION: ${{ steps.plan.outputs.description }}
        STATUS_LINK: ${{ steps.plan.outputs.link }}
        GH_TOKEN: ${{ inputs.github-token }}
    - if: ${{ !cancelled() && steps.plan.outputs.comment && steps.locate.outputs.number }}
      shell: bash
      run: bash "$GITHUB_ACTION_PATH/comment.sh"
      env:
        COMMENT_FILE: ${{ steps.plan.outputs.comment }}
        PULL_REQUEST: ${{ steps.locate.outputs.number }}
        FROM_FORK: ${{ steps.locate.outputs.fork }}
        GH_TOKEN: ${{ inputs.github-token }}
    - if: ${{ !cancelled() && steps.plan.outputs.earlier-comments }}
      shell: bash
      run: for file in "$COMMENTS"/*; do COMMENT_FILE=$file PULL_REQUEST=${file##*/} bash "$GITHUB_ACTION_PATH/comment.sh"; done
      env:
        COMMENTS: ${{ steps.plan.outputs.earlier-comments }}
        FROM_FORK: "false"
        GH_TOKEN: ${{ inputs.github-token }}
