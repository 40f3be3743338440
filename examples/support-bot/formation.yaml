# A support agent: a model provider with its key, a memory with what the agent should know, two
# tools, one document, and the agent that uses them.
parameters:
  ApiKey:
    type: string
    no_echo: true
    use_previous_value: true # leave it out on updates: the stored secret is kept
    description: Key of the model server; any text if it needs none
  ModelUrl:
    type: string
    default: http://127.0.0.1:11434/v1
    description: Base URL of an OpenAI-compatible server; the default is a local Ollama
  Model:
    type: string
    default: qwen2.5:3b
    description: A model of that server that can call tools
  TicketsToken:
    type: string
    no_echo: true
    use_previous_value: true
    description: Bearer token of the ticket system
  TicketsUrl:
    type: string
    default: http://127.0.0.1:8042
    description: Base URL of the ticket system
  Release:
    type: string
    default: unpinned
    description: What is deployed, for the record

resources:
  ProviderKey:
    type: secret
    properties:
      name: provider-api-key
      value: { param: ApiKey }

  ApiSecret:
    type: secret
    properties:
      name: tickets-token
      value: { param: TicketsToken }

  Provider:
    type: ai_provider
    properties:
      name: Main provider
      provider: custom
      base_url: { param: ModelUrl }
      default_model: { param: Model }
      secret_id: { ref: ProviderKey }

  Handbook:
    type: memory
    properties:
      name: Support handbook
      description: What every answer must respect
      tags: [support, handbook]

  RefundRule:
    type: memory_entry
    properties:
      memory_id: { ref: Handbook }
      content: Refunds are possible within 30 days of delivery, without a reason.
      tags: [refunds]

  EscalationRule:
    type: memory_entry
    properties:
      memory_id: { ref: Handbook }
      content: A question about a contract goes to a person, with the whole conversation.
      tags: [escalation]

  Faq:
    type: document
    properties:
      title: Frequently asked questions
      path: /support/faq.md
      content: |
        # How do I change my address?
        Under "My account", then "Addresses". Orders on their way keep the old one.
      chunk_strategy: size
      chunk_size: 800
      chunk_overlap: 80

  FindTicket:
    type: tool
    properties:
      name: find-ticket
      description: Finds a ticket by its number
      type: http
      parameters:
        type: object
        properties:
          number: { type: string }
        required: [number]
      execute:
        url: { sub: "${TicketsUrl}/api/tickets/${body.number}" }
        method: GET
        headers:
          Authorization: { sub: "Bearer {{secret:${ApiSecret}}}" }

  AskCustomer:
    type: tool
    properties:
      name: ask-customer
      description: Asks the customer for something only they know
      type: client
      parameters:
        type: object
        properties:
          question: { type: string }
        required: [question]

  Agent:
    type: agent
    properties:
      name: Support Bot
      instructions: |
        You answer customers of a small shop. Look things up before you answer, keep to the
        handbook, and say so when you do not know.
      ai_provider_id: { ref: Provider }
      max_steps: 8
      tool_bindings:
        - tool_id: { ref: FindTicket }
        - tool_id: { ref: AskCustomer }
      knowledge_config:
        memory_ids: [{ ref: Handbook }]
        document_ids: [{ ref: Faq }]
        limit: 5
        min_score: 0.3

outputs:
  agent_id: { ref: Agent }
  memory_id: { ref: Handbook }
  tickets_url: { sub: "${TicketsUrl}/api" }

metadata:
  release: { sub: "${Release}" }
  agent: { ref: Agent }
