resources:
  Check: { type: tool, properties: { name: check, execute: { url: ORIGIN/check } } }
  Api: { type: tool, properties: { name: api, type: builtin, actions: [create-task] } }
  Review:
    type: workflow
    properties:
      name: review
      states:
        - name: checking
          initial: true
          on_enter:
            dispatch: { kind: tool, tool_id: { ref: Check }, input_mapping: { id: { var: task.payload.id } } }
            on_complete: [{ when: true, transition: publish }]
        - { name: published, terminal: true }
      transitions: [{ name: publish, from: [checking], to: published, requires_approval: true }]
  Open:
    type: orchestration
    properties:
      name: open
      nodes:
        - id: task
          type: tool
          tool_id: { ref: Api }
          operation_id: create-task
          input_mapping: { workflow_id: { ref: Review }, payload: { id: { var: input.resource_id } } }
      edges: []
  OnDocument:
    type: trigger
    properties:
      name: on-document
      type: event
      event_pattern: documents.created
      target_type: orchestration
      target_id: { ref: Open }
  Hook: { type: webhook, properties: { name: hook, url: ORIGIN/hook, events: [documents.created, tasks.closed] } }
