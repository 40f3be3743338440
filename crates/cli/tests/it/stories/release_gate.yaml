parameters:
  Instructions: { type: string }
resources:
  Provider:
    type: ai_provider
    properties: { name: scripted, provider: custom, default_model: small, base_url: ORIGIN/v1 }
  Agent:
    type: agent
    properties: { ai_provider_id: { ref: Provider }, instructions: { param: Instructions } }
  Cases: { type: dataset, properties: { name: cases } }
  Refund:
    type: dataset_item
    properties: { dataset_id: { ref: Cases }, input: [{ role: user, content: "How long do refunds take?" }] }
  Gate:
    type: eval
    properties:
      name: gate
      agent_id: { ref: Agent }
      dataset_id: { ref: Cases }
      scorers: [{ type: contains, value: five days }]
      pass_threshold: 1
  LeapDay:
    type: trigger
    properties: { name: leap-day, type: schedule, cron: "0 3 29 2 *", target_type: eval, target_id: { ref: Gate } }
  Hook:
    type: webhook
    properties: { name: hook, url: ORIGIN/hook, events: [eval_run.completed] }
outputs:
  agent: { ref: Agent }
  gate: { ref: Gate }
  trigger: { ref: LeapDay }
  hook: { ref: Hook }
