resources: 1
