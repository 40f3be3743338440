resources:
  Memory:
    type: memory
    properties:
      name: shared
  Other:
    type: memory
    properties:
      name: other
  Bot:
    type: agent
    properties:
      name: bot
      nmae: Support Bot
