{{- /* A rollback runs the hooks of its target, which cannot know the size that it will meet. */}}
{{- $shrinks := gt (include "kvorum.installedReplicas" . | int) (include "kvorum.replicas" . | int) }}
apiVersion: batch/v1
kind: Job
{{ include "kvorum.metadata" (list . "-shrink") }}
  annotations:
    helm.sh/hook: {{ ternary "pre-upgrade,pre-rollback" "pre-rollback" $shrinks }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    # After the Secrets.
    helm.sh/hook-weight: '1'
spec:
  backoffLimit: 0
  ttlSecondsAfterFinished: 3600
  template:
    metadata:
      labels: {{- include "kvorum.selector" . | nindent 8 }}
        app.kubernetes.io/component: shrink
    spec:
      {{- include "kvorum.pod" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: shrink
          {{- include "kvorum.container" . | nindent 10 }}
          command:
            - node
            - --input-type=module
            - --eval
            - | {{- .Files.Get "files/members.mjs" | trim | nindent 14 }}
            - shrink
          env:
            - { name: REPLICAS, value: {{ include "kvorum.replicas" . | quote }} }
            - { name: SHRINKS, value: {{ quote $shrinks }} }
            {{- include "kvorum.adminEnv" . | nindent 12 }}
          resources:
            requests: { cpu: 50m, memory: 128Mi }
            limits: { memory: 128Mi }
