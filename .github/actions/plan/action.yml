name: Formwork plan
description: Plans a pull request and keeps the plan in one comment. The runner needs formwork, curl and jq.

inputs:
  file:
    description: The Pkl file, project directory or template
    default: main.pkl
  stack:
    description: The name of a template's formation
    default: ""
  environment:
    description: An environment of the project's formwork.json
    default: ""
  github-token:
    description: A token that may write to pull requests
    default: ${{ github.token }}

outputs:
  changes:
    description: Whether the plan has changes, true or false
    value: ${{ steps.plan.outputs.changes }}

runs:
  using: composite
  steps:
    # Two steps, so that the GitHub token is not in the planned code's environment.
    - id: plan
      shell: bash
      run: bash "$GITHUB_ACTION_PATH/plan.sh"
      env:
        PLAN_FILE: ${{ inputs.file }}
        PLAN_STACK: ${{ inputs.stack }}
        PLAN_ENVIRONMENT: ${{ inputs.environment }}
        PLAN_COMMIT: ${{ github.event.pull_request.head.sha || github.sha }}
    - if: ${{ !cancelled() && steps.plan.outputs.comment && github.event.pull_request.number }}
      shell: bash
      run: bash "$GITHUB_ACTION_PATH/comment.sh"
      env:
        COMMENT_FILE: ${{ steps.plan.outputs.comment }}
        PULL_REQUEST: ${{ github.event.pull_request.number }}
        FROM_FORK: ${{ github.event.pull_request.head.repo.full_name != github.repository }}
        GH_TOKEN: ${{ inputs.github-token }}
