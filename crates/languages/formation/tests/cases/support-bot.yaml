# A template with the mistakes people make most.
parameters:
  ApiKey:
    type: string
    no_echo: true
resources:
  Provider:
    type: ai_provider
    properties:
      name: OpenAI
      provider: openia
      defaultModel: gpt
  Bot:
    type: agent
    properties:
      nmae: Support Bot
      ai_provider_id: { ref: Provder }
      instructions: { sub: "Use ${ApiKye} for ${body.user}" }
      active: yes
    depends_on: [Provider, Nothing]
    deletion_policy: retian
outputs:
  id: { ref: Bot }
