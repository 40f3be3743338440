resources:
  Memory:
    type: memory
    properties: { name: shared }
