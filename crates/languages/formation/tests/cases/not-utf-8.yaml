resources:
  A: ÿþ
