parameters:
  ScratchDirectory: { type: string, description: An empty directory. }

resources:
  Store:
    type: target
    properties:
      namespace: HABITS
      config: { Type: HABITS, Directory: { param: ScratchDirectory } }
  First:
    type: HABITS::Store::Item
    target: Store
    properties: { name: other, text: What it says., habit: no-request-id }
    metadata: { contracts: { text: text, siblings: [{ name: sibling }] } }
  Second:
    type: HABITS::Store::Item
    target: Store
    properties: { name: second, text: { sub: "See also ${First}." }, habit: no-properties }
