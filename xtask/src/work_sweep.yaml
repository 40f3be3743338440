# Every tool call names its run (`n`) and its node (`by`), so that the sweep can check its idempotency key.
resources:
  Effect:
    type: tool
    properties:
      name: effect
      parameters: { type: object, properties: { n: { type: integer }, by: { type: string } } }
      execute: { url: ORIGIN/tool }
  Provider:
    type: ai_provider
    properties: { name: scripted, provider: custom, default_model: small, base_url: ORIGIN/v1 }
  Agent:
    type: agent
    properties: { ai_provider_id: { ref: Provider }, tool_bindings: [{ tool_id: { ref: Effect } }] }
  Hook:
    type: webhook
    properties: { name: hook, url: ORIGIN/hook, events: [sweep.joined, orchestration_runs.succeeded] }
  Child:
    type: orchestration
    properties:
      name: child
      nodes:
        - { id: only, type: tool, tool_id: { ref: Effect }, input_mapping: { n: { var: input.n }, by: child } }
      edges: []
  Main:
    type: orchestration
    properties:
      name: main
      nodes:
        - { id: first, type: tool, tool_id: { ref: Effect }, input_mapping: { n: { var: input.n }, by: first } }
        - { id: left, type: tool, tool_id: { ref: Effect }, input_mapping: { n: { var: input.n }, by: left } }
        - { id: agent, type: agent, agent_id: { ref: Agent }, input_mapping: { n: { var: input.n } } }
        - { id: join, type: emit_event, event_type: sweep.joined }
        - { id: nap, type: delay, duration: 50ms }
        - { id: last, type: sub_orchestration, orchestration_id: { ref: Child }, input_mapping: { n: { var: input.n } } }
      edges:
        - { from: first, to: left }
        - { from: first, to: agent }
        - { from: left, to: join, activation_group: both }
        - { from: agent, to: join, activation_group: both }
        - { from: join, to: nap }
        - { from: nap, to: last }
outputs:
  main: { ref: Main }
