apiVersion: v1
kind: Service
{{ include "kvorum.metadata" (list . "-peers") }}
    app.kubernetes.io/component: replica
spec:
  clusterIP: None
  # No replica is ready before the bootstrap has connected all of them.
  publishNotReadyAddresses: true
  selector: {{- include "kvorum.replicaSelector" . | nindent 4 }}
  ports:
    {{- range $name, $port := .Values.ports }}
    - { name: {{ $name }}, port: {{ $port }}, appProtocol: tls }
    {{- end }}
---
apiVersion: v1
kind: Service
{{ include "kvorum.metadata" (list . "") }}
spec:
  {{- if eq (toString .Values.sessionAffinity) "ClientIP" }}
  sessionAffinity: ClientIP
  # The longest time that Kubernetes allows, because a pool may open its next connection hours later.
  sessionAffinityConfig: { clientIP: { timeoutSeconds: 86400 } }
  {{- end }}
  selector: {{- include "kvorum.replicaSelector" . | nindent 4 }}
  ports:
    {{- range $name, $port := omit .Values.ports "peer" }}
    - { name: {{ $name }}, port: {{ $port }}, appProtocol: tls }
    {{- end }}
