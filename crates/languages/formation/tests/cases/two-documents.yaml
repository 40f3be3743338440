---
resources: {}
---
resources: {}
