{{- /*
Generated Secrets are hooks, rendered only while missing. They thus outlive the release, as its volumes do, and a rollback
brings back no expired certificate or former password.
*/}}
{{- define "kvorum.secret" }}
{{- if not (lookup "v1" "Secret" .root.Release.Namespace (print (include "kvorum.name" .root) .suffix)) }}
---
apiVersion: v1
kind: Secret
{{ include "kvorum.metadata" (list .root .suffix) }}
  annotations: { helm.sh/hook: 'pre-install,pre-upgrade' }
type: {{ hasKey .data "tls.crt" | ternary "kubernetes.io/tls" "Opaque" }}
data: {{- toYaml .data | nindent 2 }}
{{- end }}
{{- end }}

{{- $name := include "kvorum.name" . }}
{{- $namespace := .Release.Namespace }}

{{- if not .Values.auth.existingSecret }}
  {{- $data := dict "password" (randAlphaNum 32 | b64enc) "session-key" (randAlphaNum 48 | b64enc) }}
  {{- include "kvorum.secret" (dict "root" $ "suffix" "-auth" "data" $data) }}
{{- end }}

{{- if not .Values.tls.existingSecret }}
  {{- $authority := (lookup "v1" "Secret" $namespace (print $name "-ca")).data }}
  {{- if not $authority }}
    {{- $new := genCA (print $name " authority") 3650 }}
    {{- $authority = dict "tls.crt" (b64enc $new.Cert) "tls.key" (b64enc $new.Key) }}
  {{- end }}
  {{- include "kvorum.secret" (dict "root" $ "suffix" "-ca" "data" $authority) }}

  {{- $ca := get $authority "tls.crt" }}
  {{- $service := list $name (print $name "." $namespace) (print $name "." $namespace ".svc") (include "kvorum.host" .) }}
  {{- $hosts := concat $service (list (print "*." (include "kvorum.podDomain" .)) "localhost") .Values.tls.extraNames }}
  {{- range $suffix, $names := dict "-tls" $hosts "-client" list }}
    {{- $data := (lookup "v1" "Secret" $namespace (print $name $suffix)).data }}
    {{- if not $data }}
      {{- $signer := buildCustomCert $ca (get $authority "tls.key") }}
      {{- /* Helm always allows serverAuth, so a space keeps the common name from being a replica id. */}}
      {{- $new := genSignedCert (print "Kvorum " $name $suffix) nil $names (int $.Values.tls.days) $signer }}
      {{- $data = dict "tls.crt" (b64enc $new.Cert) "tls.key" (b64enc $new.Key) "ca.crt" $ca }}
    {{- else if not (contains (b64dec $ca) (get $data "ca.crt" | b64dec)) }}
      {{- fail (printf "The Secret %s%s does not trust %s-ca: restore the latter, or set tls.existingSecret" $name $suffix $name) }}
    {{- end }}
    {{- include "kvorum.secret" (dict "root" $ "suffix" $suffix "data" $data) }}
  {{- end }}
{{- end }}
