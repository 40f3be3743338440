{{- /* This version renames the password's key, and keeps its value. */}}
{{- $old := (lookup "v1" "Secret" .Release.Namespace "database").data | default dict }}
apiVersion: v1
kind: Secret
metadata: {name: database}
data:
  admin: {{ coalesce $old.admin $old.password (randAlphaNum 20 | b64enc) }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: database}
spec:
  serviceName: database
  selector: {matchLabels: {app: database}}
  template:
    metadata: {labels: {app: database}}
    spec:
      containers: [{name: database, image: {{ .Values.image }}, envFrom: [{secretRef: {name: database}}]}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
