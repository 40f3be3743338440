resources:
  A:
    type: "m\x1b[31m‮"
    properties: {"‮a\x07": 1}
