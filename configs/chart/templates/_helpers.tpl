{{- define "kvorum.selector" -}}
app.kubernetes.io/name: kvorum
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* Excludes the pods of backups. */}}
{{- define "kvorum.replicaSelector" -}}
{{ include "kvorum.selector" . }}
app.kubernetes.io/component: replica
{{- end }}

{{- define "kvorum.labels" -}}
{{ include "kvorum.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{/* Takes the root context and the suffix of the name. Ends in the labels, so that a caller can add some. */}}
{{- define "kvorum.metadata" -}}
{{- $root := first . -}}
metadata:
  name: {{ print $root.Release.Name (last .) | quote }}
  namespace: {{ $root.Release.Namespace | quote }}
  labels: {{- include "kvorum.labels" $root | nindent 4 }}
{{- end }}

{{- define "kvorum.host" -}}
{{ .Release.Name }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "kvorum.podDomain" -}}
{{ .Release.Name }}-peers.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "kvorum.authSecret" -}}
{{ .Values.auth.existingSecret | default (print .Release.Name "-auth") }}
{{- end }}

{{- define "kvorum.clientSecret" -}}
{{ .Values.tls.existingClientSecret | default (print .Release.Name "-client") }}
{{- end }}

{{- define "kvorum.topology" -}}
{{- $replicas := list }}
{{- range until (int .Values.replicas) }}
  {{- $replica := dict "id" (printf "%s-%d" $.Release.Name .) }}
  {{- range $kind, $port := $.Values.ports }}
    {{- $advertise := printf "%s.%s:%d" $replica.id (include "kvorum.podDomain" $) (int $port) }}
    {{- $_ := set $replica $kind (dict "listen" (printf "0.0.0.0:%d" (int $port)) "advertise" $advertise) }}
  {{- end }}
  {{- $replicas = append $replicas $replica }}
{{- end }}
{{- $tls := dict "cert" "../tls/tls.crt" "key" "../tls/tls.key" "ca" "../tls/ca.crt" "clients" .Values.tls.clients }}
{{- $openMetrics := and .Values.monitoring.enabled (not .Values.monitoring.tokenSecret) }}
{{- $auth := dict "passwordFile" "../auth/password" "openMetrics" $openMetrics }}
{{- $own := dict "cluster" .Release.Name "local" list "replicas" $replicas "tls" $tls "auth" $auth }}
{{- mergeOverwrite $own .Values.topology | toYaml }}
{{- end }}

{{/* The pod fields that replicas and backups share. Ends in the volumes, so that a caller can add some. */}}
{{- define "kvorum.pod" -}}
# The variables of a Service named kvorum would look like options.
enableServiceLinks: false
automountServiceAccountToken: false
securityContext: {{ toJson .Values.podSecurityContext }}
{{- range $field := list "nodeSelector" "tolerations" "priorityClassName" }}
{{- with get $.Values $field }}
{{ $field }}: {{ toJson . }}
{{- end }}
{{- end }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
volumes:
  - { name: tmp, emptyDir: {} }
  - { name: auth, secret: { secretName: {{ include "kvorum.authSecret" . | quote }} } }
  - { name: client, secret: { secretName: {{ include "kvorum.clientSecret" . | quote }} } }
{{- end }}

{{/* The shared container fields. Ends in the mounts. */}}
{{- define "kvorum.container" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext: { allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: { drop: [ALL] } }
volumeMounts:
  - { name: tmp, mountPath: /tmp }
  - { name: auth, mountPath: /etc/kvorum/auth, readOnly: true }
  - { name: client, mountPath: /etc/kvorum/client, readOnly: true }
{{- end }}

{{/* Connects the kvorum command as the administrator. It names the pods, because the Service omits unready ones. */}}
{{- define "kvorum.commandEnv" -}}
{{- $nodes := list }}
{{- range (include "kvorum.topology" . | fromYaml).replicas }}
  {{- $nodes = append $nodes (print "https://" .http.advertise) }}
{{- end -}}
- { name: KVORUM_NODE, value: {{ join "," $nodes | quote }} }
- { name: KVORUM_CA, value: /etc/kvorum/client/ca.crt }
- { name: KVORUM_CERT, value: /etc/kvorum/client/tls.crt }
- { name: KVORUM_KEY, value: /etc/kvorum/client/tls.key }
- { name: KVORUM_USER, value: admin }
- { name: KVORUM_PASSWORD_FILE, value: /etc/kvorum/auth/password }
{{- end }}
