resources:
  A:
    type: memory
    properties:
      name: a
      tags: [18446744073709551616, .inf, -.INF, .nan, 1e999, !!int x]
