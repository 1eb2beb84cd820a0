# Where clients begin. They get the addresses of the single nodes from there.
# Readiness only paces restarts. A node with a full disk is not ready, but clients must still reach it to read and to delete records.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "klamm.labels" . | nindent 4 }}
spec:
  publishNotReadyAddresses: true
  selector: {{- include "klamm.selector" . | nindent 4 }}
  ports:
    - {name: clients, port: 9092, targetPort: clients}
---
# The names of the single nodes. They need them before they are ready, because they have to meet first.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-nodes
  labels: {{- include "klamm.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "klamm.selector" . | nindent 4 }}
  ports:
    - {name: clients, port: 9092, targetPort: clients}
    - {name: controller, port: 9093, targetPort: controller}
    - {name: replication, port: 9094, targetPort: replication}
    - {name: admin, port: 9644, targetPort: admin}
