{{- if .Values.monitoring.enabled }}
{{- $client := include "kvorum.clientSecret" . | quote }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
{{ include "kvorum.metadata" (list . "") }}
    {{- with .Values.monitoring.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  # The headless Service only, so that each pod is scraped once.
  selector:
    matchLabels: {{- include "kvorum.replicaSelector" . | nindent 6 }}
  endpoints:
    - port: http
      path: /metrics
      scheme: https
      interval: {{ .Values.monitoring.interval }}
      relabelings: [{ action: replace, targetLabel: job, replacement: kvorum }]
      tlsConfig:
        serverName: {{ include "kvorum.host" . }}
        ca: { secret: { name: {{ $client }}, key: ca.crt } }
        cert: { secret: { name: {{ $client }}, key: tls.crt } }
        keySecret: { name: {{ $client }}, key: tls.key }
      {{- with .Values.monitoring.tokenSecret }}
      authorization: { credentials: { name: {{ quote . }}, key: token } }
      {{- end }}
{{- /* files/alerts.yaml is a copy of configs/monitoring/alerts.yaml. Each selector is narrowed to this release. */}}
{{- $alerts := .Files.Get "files/alerts.yaml" | fromYaml }}
{{- $service := print (include "kvorum.name" .) "-peers" }}
{{- $scoped := printf "${1}{namespace=%q,service=%q,${2}}" .Release.Namespace $service }}
{{- range $alerts.groups }}
  {{- range .rules }}
    {{- $_ := set . "expr" (regexReplaceAll `\b(up|kvorum_\w+)\b(?:\{([^}]*)\})?` .expr $scoped | replace ",}" "}") }}
    {{- $_ := merge .labels (dict "namespace" $.Release.Namespace "service" $service) }}
  {{- end }}
{{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
{{ include "kvorum.metadata" (list . "") }}
    {{- with .Values.monitoring.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec: {{- toYaml $alerts | nindent 2 }}
{{- end }}
