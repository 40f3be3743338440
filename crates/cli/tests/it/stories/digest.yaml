# Every minute an agent answers from its memory and calls a tool that needs a secret.
parameters:
  OrdersToken: { type: string, no_echo: true }
  HookUrl: { type: string, no_echo: true }
  Pin: { type: string, no_echo: true }
resources:
  Token: { type: secret, properties: { name: orders, value: { param: OrdersToken } } }
  Provider:
    type: ai_provider
    properties: { name: scripted, provider: custom, default_model: small, base_url: ORIGIN/v1 }
  Notes: { type: memory, properties: { name: notes } }
  Hours:
    type: memory_entry
    properties: { memory_id: { ref: Notes }, content: The warehouse closes at six. }
  Orders:
    type: tool
    properties:
      name: orders
      execute:
        url: ORIGIN/orders
        headers: { Authorization: { sub: "Bearer {{secret:${Token}}}" } }
  Agent:
    type: agent
    properties:
      ai_provider_id: { ref: Provider }
      tool_bindings: [{ tool_id: { ref: Orders } }]
      knowledge_config: { memory_ids: [{ ref: Notes }] }
  EveryMinute:
    type: trigger
    properties:
      name: every-minute
      type: schedule
      cron: "* * * * *"
      target_type: agent
      target_id: { ref: Agent }
      input: { message: "The warehouse closes at?" }
  PinToTool:
    type: trigger
    properties: { name: a, type: manual, target_type: tool, target_id: { ref: Orders }, input: { pin: { param: Pin } } }
  PinToAgent:
    type: trigger
    properties: { name: b, type: manual, target_type: agent, target_id: { ref: Agent }, input: { pin: { param: Pin } } }
  Hook:
    type: webhook
    properties: { name: hook, url: { param: HookUrl }, events: ["*"] }
outputs:
  schedule: { ref: EveryMinute }
  hook: { ref: Hook }
  to_tool: { ref: PinToTool }
  to_agent: { ref: PinToAgent }
