{{- /* After an upgrade with --reuse-values, the defaults of values.yaml may be absent. */}}
{{- $archive := .Values.archive | default dict }}
{{- if or $archive.target $archive.claimName }}
apiVersion: apps/v1
kind: Deployment
{{ include "kvorum.metadata" (list . "-archive") }}
spec:
  replicas: {{ $archive.replicas | default 1 | int }}
  {{- if $archive.claimName }}
  # A new pod on another node would wait for ever for a volume that only one node can mount.
  strategy: { type: Recreate }
  {{- end }}
  selector:
    matchLabels: {{- include "kvorum.selector" . | nindent 6 }}
      app.kubernetes.io/component: archive
  template:
    metadata:
      labels: {{- include "kvorum.selector" . | nindent 8 }}
        app.kubernetes.io/component: archive
    spec:
      {{- include "kvorum.pod" . | nindent 6 }}
        - { name: login, emptyDir: { medium: Memory } }
        {{- with $archive.claimName }}
        - { name: archive, persistentVolumeClaim: { claimName: {{ quote . }} } }
        {{- end }}
      {{- with $archive.serviceAccountName }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      terminationGracePeriodSeconds: 60
      initContainers:
        - name: login
          {{- include "kvorum.container" . | nindent 10 }}
            - { name: login, mountPath: /etc/kvorum/login }
          command:
            - node
            - --input-type=module
            - --eval
            - | {{- .Files.Get "files/archive-login.mjs" | trim | nindent 14 }}
          env:
            - { name: LOGIN, value: /etc/kvorum/login }
            {{- include "kvorum.commandEnv" . | nindent 12 }}
          resources: {{ $archive.resources | default dict | toJson }}
      containers:
        - name: archive
          {{- include "kvorum.clientContainer" . | nindent 10 }}
            - { name: login, mountPath: /etc/kvorum/login, readOnly: true }
            {{- if $archive.claimName }}
            - { name: archive, mountPath: /archive }
            {{- end }}
          command:
            - sh
            - -euc
            - 'read -r KVORUM_USER < "$LOGIN/user"; export KVORUM_USER; exec kvorum "$@"'
            - kvorum
            - archive
            - run
            - {{ $archive.target | default (print "/archive/" (include "kvorum.name" .)) | quote }}
            {{- with $archive.keep }}
            - --keep
            - {{ quote . }}
            {{- end }}
            {{- with $archive.shortenFrom }}
            - --shorten-from
            - {{ quote . }}
            {{- end }}
          env:
            - { name: LOGIN, value: /etc/kvorum/login }
            - { name: KVORUM_PASSWORD_FILE, value: /etc/kvorum/login/password }
            {{- include "kvorum.nodeEnv" . | nindent 12 }}
            {{- include "kvorum.certificateEnv" . | nindent 12 }}
          {{- with $archive.existingSecret }}
          envFrom: [{ secretRef: { name: {{ quote . }} } }]
          {{- end }}
          resources: {{ $archive.resources | default dict | toJson }}
{{- end }}
