{{- define "kvorum.name" -}}
{{ .Values.fullnameOverride | default .Release.Name }}
{{- end }}

{{- define "kvorum.selector" -}}
app.kubernetes.io/name: kvorum
app.kubernetes.io/instance: {{ include "kvorum.name" . | quote }}
{{- end }}

{{/* Excludes the pods of backups and of the archive. */}}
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
  name: {{ print (include "kvorum.name" $root) (last .) | quote }}
  namespace: {{ $root.Release.Namespace | quote }}
  labels: {{- include "kvorum.labels" $root | nindent 4 }}
{{- end }}

{{- define "kvorum.host" -}}
{{ include "kvorum.name" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "kvorum.podDomain" -}}
{{ include "kvorum.name" . }}-peers.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "kvorum.authSecret" -}}
{{ .Values.auth.existingSecret | default (print (include "kvorum.name" .) "-auth") }}
{{- end }}

{{- define "kvorum.clientSecret" -}}
{{ .Values.tls.existingClientSecret | default (print (include "kvorum.name" .) "-client") }}
{{- end }}

{{/* 0 at the first install, and without access to the cluster. */}}
{{- define "kvorum.installedReplicas" -}}
{{- $installed := lookup "v1" "ConfigMap" .Release.Namespace (print (include "kvorum.name" .) "-topology") -}}
{{ dig "data" "topology.yaml" "replicas: []" $installed | fromYaml | dig "replicas" list | len }}
{{- end }}

{{/* An upgrade that names no size keeps the installed one, because a smaller one removes members for good. */}}
{{- define "kvorum.replicas" -}}
{{ .Values.replicas | default (include "kvorum.installedReplicas" . | int) | default 3 | int }}
{{- end }}

{{/* An unready pod below a ready one. The controller would stop the latter, since it waits only for higher ordinals. */}}
{{- define "kvorum.rolloutBlocker" -}}
{{- $unready := "" }}
{{- $blocker := "" }}
{{- range until (min (include "kvorum.installedReplicas" . | int) (include "kvorum.replicas" . | int) | int) }}
  {{- $name := printf "%s-%d" (include "kvorum.name" $) . }}
  {{- $isReady := false }}
  {{- range lookup "v1" "Pod" $.Release.Namespace $name | dig "status" "conditions" list }}
    {{- if and (eq .type "Ready") (eq .status "True") }}{{ $isReady = true }}{{ end }}
  {{- end }}
  {{- if $isReady }}{{ $blocker = $unready }}{{ else }}{{ $unready = $name }}{{ end }}
{{- end }}
{{- $blocker }}
{{- end }}

{{/* Every pod is listed as a founder, so a new cluster forms only if all volumes are empty. */}}
{{- define "kvorum.topology" -}}
{{- $replicas := list }}
{{- range until (include "kvorum.replicas" . | int) }}
  {{- $replica := dict "id" (printf "%s-%d" (include "kvorum.name" $) .) }}
  {{- range $kind, $port := $.Values.ports }}
    {{- $advertise := printf "%s.%s:%d" $replica.id (include "kvorum.podDomain" $) (int $port) }}
    {{- $_ := set $replica $kind (dict "listen" (printf "*:%d" (int $port)) "advertise" $advertise) }}
  {{- end }}
  {{- $replicas = append $replicas $replica }}
{{- end }}
{{- $tls := dict "cert" "../tls/tls.crt" "key" "../tls/tls.key" "ca" "../tls/ca.crt" "clients" .Values.tls.clients }}
{{- $openMetrics := and .Values.monitoring.enabled (not .Values.monitoring.tokenSecret) }}
{{- $auth := dict "passwordFile" "../auth/password" "openMetrics" $openMetrics }}
{{- $own := dict "cluster" (include "kvorum.name" .) "local" list "replicas" $replicas "tls" $tls "auth" $auth }}
{{- mergeOverwrite $own .Values.topology | toYaml }}
{{- end }}

{{/* The pod fields that replicas, backups and the archive share. Ends in the volumes, so that a caller can add some. */}}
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

{{/* The fields of a container without the administrator's password. Ends in the mounts. */}}
{{- define "kvorum.clientContainer" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext: { allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: { drop: [ALL] } }
volumeMounts:
  - { name: tmp, mountPath: /tmp }
  - { name: client, mountPath: /etc/kvorum/client, readOnly: true }
{{- end }}

{{/* The fields of the other containers. Ends in the mounts. */}}
{{- define "kvorum.container" -}}
{{ include "kvorum.clientContainer" . }}
  - { name: auth, mountPath: /etc/kvorum/auth, readOnly: true }
{{- end }}

{{/* Names the pods, because the Service omits unready ones. */}}
{{- define "kvorum.nodeEnv" -}}
{{- $nodes := list }}
{{- range (include "kvorum.topology" . | fromYaml).replicas }}
  {{- $nodes = append $nodes (print "https://" .http.advertise) }}
{{- end -}}
- { name: KVORUM_NODE, value: {{ join "," $nodes | quote }} }
{{- end }}

{{/* Connects the kvorum command of a job. */}}
{{- define "kvorum.commandEnv" -}}
{{ include "kvorum.nodeEnv" . }}
{{ include "kvorum.adminEnv" . }}
{{- end }}

{{- define "kvorum.certificateEnv" -}}
- { name: KVORUM_CA, value: /etc/kvorum/client/ca.crt }
- { name: KVORUM_CERT, value: /etc/kvorum/client/tls.crt }
- { name: KVORUM_KEY, value: /etc/kvorum/client/tls.key }
{{- end }}

{{- define "kvorum.adminEnv" -}}
{{- $set := dict "name" (include "kvorum.name" .) "domain" (include "kvorum.podDomain" .) "ports" .Values.ports -}}
- { name: STATEFUL_SET, value: {{ toJson $set | quote }} }
{{ include "kvorum.certificateEnv" . }}
- { name: KVORUM_USER, value: admin }
- { name: KVORUM_PASSWORD_FILE, value: /etc/kvorum/auth/password }
{{- end }}
