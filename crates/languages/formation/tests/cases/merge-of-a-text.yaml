resources:
  A: &a { type: memory, properties: { name: a } }
  B: { <<: text }
