{{- /* The name of a Service is a DNS label, and that of a CronJob has at most 52 characters. */}}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,43}$" .Release.Name) }}
  {{- fail "The release name must begin with a letter, and have at most 44 characters of a-z, 0-9 and -" }}
{{- end }}
{{- if ne (empty .Values.tls.existingSecret) (empty .Values.tls.existingClientSecret) }}
  {{- fail "Set both tls.existingSecret and tls.existingClientSecret, or neither" }}
{{- end }}
{{- /* The membership is in the log: fewer pods could lose the quorum, and further ones would not join. */}}
{{- with lookup "v1" "ConfigMap" .Release.Namespace (print .Release.Name "-topology") }}
  {{- $installed := len (get .data "topology.yaml" | fromYaml).replicas }}
  {{- if ne $installed (int $.Values.replicas) }}
    {{- fail (printf "replicas must stay %d: to resize, restore a backup into a new release" $installed) }}
  {{- end }}
{{- end }}
