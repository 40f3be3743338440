resources:
  A:
    type: memory
    properties:
      name: !Ref Other
      tags: [!Sub "${X}", !!binary aGk=, !!set {a, b}, !!str 12, !!map {}, ! 1, !GetAtt A.b]
