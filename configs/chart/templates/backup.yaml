{{- if .Values.backup.claimName }}
{{- range $task := list "backup" "restore" }}
{{- $isRestore := eq $task "restore" }}
---
apiVersion: batch/v1
kind: CronJob
{{ include "kvorum.metadata" (list $ (print "-" $task)) }}
spec:
  {{- if $isRestore }}
  # Only a template for `kubectl create job --from`: February has no 31st day.
  suspend: true
  schedule: '0 0 31 2 *'
  {{- else }}
  schedule: {{ quote $.Values.backup.schedule }}
  {{- end }}
  timeZone: Etc/UTC
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      {{- if $isRestore }}
      backoffLimit: 0
      {{- else }}
      backoffLimit: 3
      # A stuck job would block all later ones.
      activeDeadlineSeconds: {{ int $.Values.backup.timeoutSeconds }}
      {{- end }}
      template:
        metadata:
          labels: {{- include "kvorum.selector" $ | nindent 12 }}
            app.kubernetes.io/component: {{ $task }}
        spec:
          {{- include "kvorum.pod" $ | nindent 10 }}
            - { name: backups, persistentVolumeClaim: { claimName: {{ quote $.Values.backup.claimName }} } }
          restartPolicy: Never
          containers:
            - name: {{ $task }}
              {{- include "kvorum.container" $ | nindent 14 }}
                - { name: backups, mountPath: /backups }
              command:
                - sh
                - -euc
                - | {{- $.Files.Get (printf "files/%s.sh" $task) | trim | nindent 18 }}
                - {{ $task }}
                {{- if and $isRestore $.Values.backup.restoreArgs }}{{ toYaml $.Values.backup.restoreArgs | nindent 16 }}{{ end }}
              env:
                - { name: DIRECTORY, value: /backups/{{ include "kvorum.name" $ }} }
                - { name: KEEP, value: {{ int $.Values.backup.keep | quote }} }
                {{- include "kvorum.commandEnv" $ | nindent 16 }}
              resources: {{ toJson $.Values.backup.resources }}
{{- end }}
{{- end }}
