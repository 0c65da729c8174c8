apiVersion: v1
kind: ConfigMap
{{ include "kvorum.metadata" (list . "-topology") }}
data:
  topology.yaml: | {{- include "kvorum.topology" . | nindent 4 }}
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
  serviceName: {{ .Release.Name }}-peers
  replicas: {{ .Values.replicas }}
  # The bootstrap needs all pods at once. An update still replaces one at a time, and waits for /readyz.
  podManagementPolicy: Parallel
  updateStrategy: { type: RollingUpdate }
  minReadySeconds: 10
  selector: {{ $selector }}
  template:
    metadata:
      labels: {{- include "kvorum.replicaSelector" . | nindent 8 }}
      annotations:
        checksum/topology: {{ include "kvorum.topology" . | sha256sum | quote }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      {{- include "kvorum.pod" . | nindent 6 }}
        - { name: topology, configMap: { name: {{ .Release.Name }}-topology } }
        - { name: tls, secret: { secretName: {{ .Values.tls.existingSecret | default (print .Release.Name "-tls") | quote }} } }
      terminationGracePeriodSeconds: 60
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
            - { name: tls, mountPath: /etc/kvorum/tls, readOnly: true }
            - { name: data, mountPath: /data }
          command: [kvorum, start, /etc/kvorum/topology/topology.yaml, --replica, $(POD_NAME)]
          env:
            - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: KVORUM_DATA_DIR, value: /data }
            - name: KVORUM_SESSION_KEY
              valueFrom: { secretKeyRef: { name: {{ include "kvorum.authSecret" . | quote }}, key: session-key } }
            {{- include "kvorum.commandEnv" . | nindent 12 }}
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
          readinessProbe:
            httpGet: { scheme: HTTPS, path: "/readyz{{ with .Values.readinessKeyspaces }}?keyspace={{ join "," . }}{{ end }}", port: http }
            periodSeconds: 2
            timeoutSeconds: 5
          livenessProbe:
            httpGet: { scheme: HTTPS, path: /livez, port: http }
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 12
          # Lets the Service drop the pod before its ports close.
          lifecycle: { preStop: { exec: { command: [sleep, '5'] } } }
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
