{{- if .Values.gateway.enabled }}
{{- $http := .Values.gateway.httpSecret }}
{{- /* With --reuse-values, the values of an earlier chart lack this key. */}}
{{- $zookeeper := dig "zookeeper" true .Values.gateway }}
{{- if not (or $http $zookeeper) }}
{{- fail "gateway.zookeeper=false leaves nothing to serve: set gateway.httpSecret, or gateway.enabled=false" }}
{{- end }}
{{- $ns := .Release.Namespace -}}
# The gateways show this to the cell, and to their clients.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: chubby-gateway, namespace: {{ quote $ns }}}
spec:
  secretName: chubby-gateway
  uris: ["spiffe://{{ .Values.cell }}/gateway/kubernetes"]
  dnsNames:
    - zookeeper.{{ $ns }}.svc
    - zookeeper.{{ $ns }}.svc.{{ .Values.clusterDomain | default "cluster.local" }}
    - zookeeper.{{ $ns }}
    {{- if $http }}
    - claims.{{ $ns }}.svc
    - claims.{{ $ns }}.svc.{{ .Values.clusterDomain | default "cluster.local" }}
    - claims.{{ $ns }}
    {{- end }}
  usages: ["digital signature", "server auth", "client auth"]
  privateKey: {algorithm: ECDSA, encoding: PKCS8, rotationPolicy: Always}
  issuerRef: {{ include "chubby.clientsIssuer" . }}
{{- if $zookeeper }}
---
# A session goes on at any gateway, so one address serves for all.
apiVersion: v1
kind: Service
metadata: {name: zookeeper, namespace: {{ quote $ns }}}
spec:
  selector: {app: chubby-gateway}
  ports:
    - {name: zookeeper, port: 2181}
{{- end }}
{{- if $http }}
---
apiVersion: v1
kind: Service
metadata: {name: claims, namespace: {{ quote $ns }}}
spec:
  selector: {app: chubby-gateway}
  ports:
    # The named port excludes pods that do not serve the API yet, during the rollout that adds it.
    - {name: https, port: 7480, targetPort: https}
{{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: chubby-gateway, namespace: {{ quote $ns }}}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: chubby-gateway}
{{- if .Values.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: chubby-gateway, namespace: {{ quote $ns }}}
spec:
  podSelector:
    matchLabels: {app: chubby-gateway}
  policyTypes: [Ingress]
  ingress:
    - ports:
        {{- if $zookeeper }}
        - {port: 2181}
        {{- end }}
        {{- if $http }}
        - {port: 7480}
        {{- end }}
      from:
        {{- include "chubby.clientsFrom" . | nindent 8 }}
    {{- with .Values.networkPolicy.metricsFrom }}
    - ports: [{port: 7601}]
      from: {{ toJson . }}
    {{- end }}
{{- end }}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: gateway, namespace: {{ quote $ns }}}
spec:
  replicas: {{ int .Values.gateway.replicas }}
  strategy:
    rollingUpdate: {maxUnavailable: 0}
  selector:
    matchLabels: {app: chubby-gateway}
  template:
    metadata:
      labels: {app: chubby-gateway}
      {{- with .Values.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      {{- include "chubby.pod" . | nindent 6 }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ quote . }}
      {{- end }}
      topologySpreadConstraints:
        {{- range list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
        - topologyKey: {{ . }}
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: chubby-gateway}
        {{- end }}
      containers:
        - name: gateway
          {{- include "chubby.container" . | nindent 10 }}
          args:
            - gateway
            {{- if $zookeeper }}
            - --zookeeper=[::]:2181
            - --zookeeper-root=/ls/{{ .Values.cell }}/gateway/zookeeper
            {{- if not (hasKey .Values.gateway.settings "root-acl") }}
            - --root-acl=gateway
            {{- end }}
            {{- if not (hasKey .Values.gateway.settings "report-standalone") }}
            - --report-standalone=yes
            {{- end }}
            {{- if .Values.gateway.tls }}
            - --zookeeper-tls=/tls
            {{- else }}
            - --insecure-plaintext-beyond-loopback=yes
            {{- end }}
            {{- if .Values.gateway.saslSecret }}
            - --sasl-users=/sasl/users
            {{- end }}
            {{- end }}
            {{- if $http }}
            - --http=[::]:7480
            - --http-tls=/tls
            - --http-secrets=/http/secrets
            {{- end }}
            - --cell={{ .Values.cell }}
            - --servers={{ include "chubby.servers" . }}
            - --tls=/tls
            - --listen-web=[::]:7601
            - --plaintext-web-beyond-loopback=yes
            {{- range $key, $value := .Values.gateway.settings }}
            - {{ include "chubby.setting" (list $key $value) }}
            {{- end }}
          ports:
            {{- if $zookeeper }}
            - {name: zookeeper, containerPort: 2181}
            {{- end }}
            {{- if $http }}
            - {name: https, containerPort: 7480}
            {{- end }}
            - {name: web, containerPort: 7601}
          # Ready while it reaches the cell. A new start helps only where its loop hangs.
          readinessProbe:
            httpGet: {path: /healthz, port: web}
            periodSeconds: 2
          livenessProbe:
            httpGet: {path: /livez, port: web}
            periodSeconds: 10
            failureThreshold: 3
          resources: {{ toJson .Values.gateway.resources }}
          volumeMounts:
            - {name: tls, mountPath: /tls, readOnly: true}
            {{- if .Values.gateway.saslSecret }}
            - {name: sasl, mountPath: /sasl, readOnly: true}
            {{- end }}
            {{- if $http }}
            - {name: http, mountPath: /http, readOnly: true}
            {{- end }}
      volumes:
        - name: tls
          {{- include "chubby.clientVolume" (list . "chubby-gateway") | nindent 10 }}
        {{- if $http }}
        - name: http
          secret: {secretName: {{ quote $http }}, defaultMode: 0440, items: [{key: secrets, path: secrets}]}
        {{- end }}
        {{- with .Values.gateway.saslSecret }}
        - name: sasl
          secret: {secretName: {{ quote . }}, items: [{key: users, path: users}]}
        {{- end }}
{{- end }}
