resources:
  A: { type: memory, properties: { name: a } }
  B: { type: memory, properties: { name: b } }
  A: { type: memory, properties: { name: c } }
