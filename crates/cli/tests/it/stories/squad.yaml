# A brief, two reviews side by side, a join, a person's decision and a summary.
resources:
  Provider:
    type: ai_provider
    properties: { name: scripted, provider: custom, default_model: small, base_url: ORIGIN/v1 }
  Planner: { type: agent, properties: { ai_provider_id: { ref: Provider }, instructions: plan } }
  Costs: { type: agent, properties: { ai_provider_id: { ref: Provider }, instructions: costs } }
  Risks: { type: agent, properties: { ai_provider_id: { ref: Provider }, instructions: risks } }
  Review:
    type: orchestration
    properties:
      name: review
      input_schema: { type: object, required: [idea] }
      nodes:
        - id: plan
          type: agent
          agent_id: { ref: Planner }
          input_mapping: { idea: { var: input.idea } }
          state_mapping: { state.plan: { var: output.content } }
        - { id: costs, type: agent, agent_id: { ref: Costs }, input_mapping: { plan: { var: plan } } }
        - { id: risks, type: agent, agent_id: { ref: Risks }, input_mapping: { plan: { var: plan } } }
        - id: decide
          type: human
          prompt: Go ahead?
          options: [go, stop]
          input_mapping: { costs: { var: nodes.costs.content }, risks: { var: nodes.risks.content } }
        - id: summary
          type: transform
          expression: { cat: [{ var: nodes.decide.choice }, ": ", { var: plan }] }
      edges:
        - { from: plan, to: costs }
        - { from: plan, to: risks }
        - { from: costs, to: decide, activation_group: reviews }
        - { from: risks, to: decide, activation_group: reviews }
        - { from: decide, to: summary }
  Hook:
    type: webhook
    properties: { name: hook, url: ORIGIN/hook, events: [orchestration_runs.*] }
outputs:
  review: { ref: Review }
