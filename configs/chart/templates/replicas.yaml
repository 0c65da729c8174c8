apiVersion: v1
kind: ConfigMap
{{ include "kvorum.metadata" (list . "-topology") }}
data:
  topology.yaml: | {{- include "kvorum.topology" . | nindent 4 }}
  replicas: {{ include "kvorum.replicas" . | quote }}
  {{- (.Files.Glob "files/{start.sh,members.mjs}").AsConfig | nindent 2 }}
{{- $selector := dict "matchLabels" (include "kvorum.replicaSelector" . | fromYaml) | toJson }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "kvorum.metadata" (list . "") }}
spec:
  # Also with five replicas, because a partition may have only three copies.
  maxUnavailable: 1
  selector: {{ $selector }}
---
apiVersion: apps/v1
kind: StatefulSet
{{ include "kvorum.metadata" (list . "") }}
spec:
  serviceName: {{ include "kvorum.name" . }}-peers
  replicas: {{ include "kvorum.replicas" . }}
  # The bootstrap needs all pods at once. An update still replaces one at a time, and waits for /readyz.
  podManagementPolicy: Parallel
  updateStrategy: { type: {{ include "kvorum.rolloutBlocker" . | empty | ternary "RollingUpdate" "OnDelete" }} }
  minReadySeconds: 10
  selector: {{ $selector }}
  template:
    metadata:
      labels: {{- include "kvorum.replicaSelector" . | nindent 8 }}
      annotations:
        # Of the first replica only, so that scaling restarts no pod.
        {{- $topology := include "kvorum.topology" . | fromYaml }}
        checksum/topology: {{ set $topology "replicas" (first $topology.replicas) | toJson | sha256sum | quote }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      {{- include "kvorum.pod" . | nindent 6 }}
        - { name: topology, configMap: { name: {{ include "kvorum.name" . }}-topology } }
        - { name: run, emptyDir: {} }
        - { name: tls, secret: { secretName: {{ .Values.tls.existingSecret | default (print (include "kvorum.name" .) "-tls") | quote }} } }
      # The time for which preStop may wait for another replica.
      terminationGracePeriodSeconds: 3600
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: {{ eq .Values.spread.zones "required" | ternary "DoNotSchedule" "ScheduleAnyway" }}
          labelSelector: {{ $selector }}
      affinity:
        podAntiAffinity:
          {{- if eq .Values.spread.nodes "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - { topologyKey: kubernetes.io/hostname, labelSelector: {{ $selector }} }
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm: { topologyKey: kubernetes.io/hostname, labelSelector: {{ $selector }} }
          {{- end }}
      containers:
        - name: kvorum
          {{- include "kvorum.container" . | nindent 10 }}
            - { name: topology, mountPath: /etc/kvorum/topology, readOnly: true }
            - { name: run, mountPath: /etc/kvorum/run }
            - { name: tls, mountPath: /etc/kvorum/tls, readOnly: true }
            - { name: data, mountPath: /data }
          command: [sh, -eu, /etc/kvorum/topology/start.sh]
          env:
            - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: KVORUM_DATA_DIR, value: /data }
            - name: KVORUM_SESSION_KEY
              valueFrom: { secretKeyRef: { name: {{ include "kvorum.authSecret" . | quote }}, key: session-key } }
            - { name: REPLICAS_FILE, value: /etc/kvorum/topology/replicas }
            - name: KVORUM_NODE
              value: https://$(POD_NAME).{{ include "kvorum.podDomain" . }}:{{ .Values.ports.http }},https://{{ include "kvorum.host" . }}:{{ .Values.ports.http }}
            {{- include "kvorum.adminEnv" . | nindent 12 }}
          ports:
            {{- range $name, $port := .Values.ports }}
            - { name: {{ $name }}, containerPort: {{ $port }} }
            {{- end }}
          # Recovery may take minutes, during which no port answers.
          startupProbe:
            httpGet: { scheme: HTTPS, path: /livez, port: http }
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 900
            terminationGracePeriodSeconds: 60
          readinessProbe:
            httpGet: { scheme: HTTPS, path: "/readyz{{ with .Values.readinessKeyspaces }}?keyspace={{ join "," . }}{{ end }}", port: http }
            periodSeconds: 2
            timeoutSeconds: 5
            # A replica that is being removed serves for 5 s after it turns unready.
            failureThreshold: 2
          livenessProbe:
            httpGet: { scheme: HTTPS, path: /livez, port: http }
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 12
            terminationGracePeriodSeconds: 60
          lifecycle: { preStop: { exec: { command: [node, /etc/kvorum/topology/members.mjs, stop] } } }
          resources: {{ toJson .Values.resources }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: {{ .Values.storage.size }} } }
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
