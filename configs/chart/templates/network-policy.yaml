{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
{{ include "kvorum.metadata" (list . "") }}
spec:
  podSelector:
    matchLabels: {{- include "kvorum.replicaSelector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{ port: {{ .Values.ports.peer }} }]
      from:
        - podSelector:
            matchLabels: {{- include "kvorum.replicaSelector" . | nindent 14 }}
    - ports: [{ port: {{ .Values.ports.http }} }, { port: {{ .Values.ports.redis }} }]
      from:
        # Forwarded requests, backups and the archive.
        - podSelector:
            matchLabels: {{- include "kvorum.selector" . | nindent 14 }}
        {{- with .Values.networkPolicy.clients }}{{ toYaml . | nindent 8 }}{{ end }}
    {{- /* An empty `from` would admit everyone. */}}
    {{- if and .Values.monitoring.enabled .Values.networkPolicy.scrapers }}
    - ports: [{ port: {{ .Values.ports.http }} }]
      from: {{ toJson .Values.networkPolicy.scrapers }}
    {{- end }}
{{- end }}
