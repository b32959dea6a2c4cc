{{- $ns := .Release.Namespace -}}
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: chubby, namespace: {{ quote $ns }}}
spec:
  serviceName: replicas
  replicas: {{ .Values.replicas }}
  # No replica can begin without another one. Upgrades still go one by one.
  podManagementPolicy: Parallel
  minReadySeconds: {{ .Values.minReadySeconds | default 30 | int }}
  selector:
    matchLabels: {app: chubby}
  template:
    metadata:
      labels: {app: chubby}
      {{- with .Values.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      {{- include "chubby.pod" . | nindent 6 }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ quote . }}
      {{- end }}
      affinity:
        podAntiAffinity:
          {{- if eq .Values.spread.nodes "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app: chubby}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app: chubby}
          {{- end }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: {{ eq .Values.spread.zones "required" | ternary "DoNotSchedule" "ScheduleAnyway" }}
          labelSelector:
            matchLabels: {app: chubby}
      {{- $stopWait := kindIs "invalid" .Values.stopWaitSeconds | ternary 3600 .Values.stopWaitSeconds | int }}
      # A terminating replica keeps serving while the quorum needs it.
      terminationGracePeriodSeconds: {{ add $stopWait 30 }}
      containers:
        - name: chubbyd
          {{- include "chubby.container" . | nindent 10 }}
          args:
            - run
            - --data=/var/lib/chubby/data
            - --listen=[::]:7401
            - --listen-peer=[::]:7501
            - --listen-web=[::]:7601
            {{- if .Values.monitoring.tls }}
            - --tls-web=yes
            {{- else }}
            - --plaintext-web-beyond-loopback=yes
            - --web-pages=local
            {{- end }}
            - --tls=/tls/$(POD_NAME)/client-port
            - --tls-peer=/tls/$(POD_NAME)/peer-port
            - --advertise=$(POD_NAME).{{ $ns }}.svc:7401
            - --advertise-peer=$(POD_NAME).{{ $ns }}.svc:7501
            # With an empty volume it waits for `chubby cell init`, or returns to a cell that runs.
            - --new-cell={{ .Values.cell }}
            # All seven possible replicas are listed, so that a resize does not restart this pod.
            - --join={{ include "chubby.servers" (dict "Release" .Release "Values" (dict "replicas" 7)) }}
            {{- if $stopWait }}
            - --stop-wait={{ $stopWait }}s
            {{- end }}
            {{- if .Values.backups.enabled }}
            - --backup-directory=/var/backups/chubby
            - --backup-every={{ .Values.backups.every }}
            - --backup-keep={{ int .Values.backups.keep }}
            {{- end }}
            {{- range $key, $value := .Values.settings }}
            - {{ include "chubby.setting" (list $key $value) }}
            {{- end }}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
          ports:
            - {name: clients, containerPort: 7401}
            - {name: peers, containerPort: 7501}
            - {name: web, containerPort: 7601}
          # A replica is ready while it counts toward the quorum; three failed probes outlast an
          # election. Only a hung event loop fails the liveness probe.
          startupProbe:
            httpGet: {path: /livez, port: web{{ if .Values.monitoring.tls }}, scheme: HTTPS{{ end }}}
            periodSeconds: 2
            failureThreshold: 1800
            terminationGracePeriodSeconds: 30
          readinessProbe:
            httpGet: {path: /readyz, port: web{{ if .Values.monitoring.tls }}, scheme: HTTPS{{ end }}}
            periodSeconds: 2
            failureThreshold: 3
          livenessProbe:
            httpGet: {path: /livez, port: web{{ if .Values.monitoring.tls }}, scheme: HTTPS{{ end }}}
            periodSeconds: 10
            failureThreshold: 3
            # A hung replica does not react to SIGTERM, and is of no use to the quorum.
            terminationGracePeriodSeconds: 30
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/chubby}
            {{- if .Values.backups.storage.size }}
            - {name: backups, mountPath: /var/backups/chubby}
            {{- else }}
            - {name: data, mountPath: /var/backups/chubby, subPath: backups}
            {{- end }}
            {{- include "chubby.replicaMounts" . | trim | nindent 12 }}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: tmp
          emptyDir: {}
        {{- include "chubby.replicaVolumes" . | trim | nindent 8 }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        {{- include "chubby.claim" .Values.storage | nindent 8 }}
    {{- if .Values.backups.storage.size }}
    - metadata: {name: backups}
      spec:
        {{- include "chubby.claim" .Values.backups.storage | nindent 8 }}
    {{- end }}
