{{- /* The name of a Service is a DNS label, and that of a CronJob has at most 52 characters. */}}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,43}$" (include "kvorum.name" .)) }}
  {{- fail "The release name, or fullnameOverride, must begin with a letter, and have at most 44 characters of a-z, 0-9 and -" }}
{{- end }}
{{- if ne (empty .Values.tls.existingSecret) (empty .Values.tls.existingClientSecret) }}
  {{- fail "Set both tls.existingSecret and tls.existingClientSecret, or neither" }}
{{- end }}
{{- with .Values.archive }}
  {{- if and .target .claimName }}
    {{- fail "Set archive.target or archive.claimName, not both" }}
  {{- end }}
  {{- /* The schema would quote the value, which may hold a secret. */}}
  {{- if and .target (not (regexMatch "^s3://[A-Za-z0-9][A-Za-z0-9_.-]*(/[^@?#]*)?$" .target)) }}
    {{- fail "archive.target must be s3://bucket/prefix. Credentials go into archive.existingSecret, and a directory needs archive.claimName" }}
  {{- end }}
{{- end }}
{{- /* Helm sorts maps, so the order of the values cannot number the Redis databases. */}}
{{- range $name, $options := omit (.Values.topology.keyspaces | default dict) "default" }}
  {{- if not (hasKey ($options | default dict) "database") }}
    {{- fail (printf "Set topology.keyspaces.%s.database, the number of its Redis database" $name) }}
  {{- end }}
{{- end }}
{{- range .Values.tls.extraNames }}
  {{- if regexMatch "^[0-9.]+$|:" . }}
    {{- fail (printf "tls.extraNames takes host names: for the address %s, set tls.existingSecret" .) }}
  {{- end }}
{{- end }}
{{- with lookup "v1" "ConfigMap" .Release.Namespace (print (include "kvorum.name" .) "-topology") }}
  {{- $installed := get .data "topology.yaml" | fromYaml }}
  {{- $new := include "kvorum.topology" $ | fromYaml }}
  {{- $votes := empty $new.keyspaces }}
  {{- range $new.keyspaces }}
    {{- $options := . | default dict }}
    {{- if or $options.replicationFactor (not (has $options.engine (list "lww" "causal"))) }}{{ $votes = true }}{{ end }}
  {{- end }}
  {{- if and (not $votes) (ne (len $installed.replicas) (len $new.replicas)) }}
    {{- fail (printf "replicas must stay %d: only a cluster with a raft or semisync keyspace records its members" (len $installed.replicas)) }}
  {{- end }}
  {{- if ne $installed.cluster $new.cluster }}
    {{- fail (printf "topology.cluster must stay %s" $installed.cluster) }}
  {{- end }}
  {{- $peer := (first $installed.replicas).peer.advertise }}
  {{- if ne $peer (first $new.replicas).peer.advertise }}
    {{- fail (printf "clusterDomain and ports.peer must stay as in %s" $peer) }}
  {{- end }}
{{- end }}
