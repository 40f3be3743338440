resources:
  漢字: { type: memori, properties: {} }
