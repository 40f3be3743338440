resources:
  ? [a, b]
  : 1
