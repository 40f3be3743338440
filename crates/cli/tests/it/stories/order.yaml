resources:
  SignOff: { type: guardrail, properties: { name: sign-off, class: C } }
  Pay:
    type: tool
    properties: { name: pay, execute: { url: ORIGIN/pay }, guardrail_ids: [{ ref: SignOff }] }
  Ship: { type: tool, properties: { name: ship, execute: { url: ORIGIN/ship } } }
  Order:
    type: orchestration
    properties:
      name: order
      nodes:
        - id: pay
          type: tool
          tool_id: { ref: Pay }
          input_mapping: { sum: { "+": { var: input.prices } }, items: { var: input.prices.length } }
        - { id: ship, type: tool, tool_id: { ref: Ship } }
      edges: [{ from: pay, to: ship }]
outputs:
  order: { ref: Order }
