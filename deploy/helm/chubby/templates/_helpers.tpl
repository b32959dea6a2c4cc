{{/* The client addresses of the replicas, in the order of their numbers. */}}
{{- define "chubby.servers" -}}
{{- range $i := until (int .Values.replicas) -}}
{{ if $i }},{{ end }}chubby-{{ $i }}.{{ $.Release.Namespace }}.svc:7401
{{- end -}}
{{- end }}

{{/* The same replicas by their pods' names, which the certificates of every version contain. */}}
{{- define "chubby.podServers" -}}
{{- range $i := until (int .Values.replicas) -}}
{{ if $i }},{{ end }}chubby-{{ $i }}.replicas.{{ $.Release.Namespace }}.svc:7401
{{- end -}}
{{- end }}

{{/* Not empty if Helm finds a running StatefulSet of version 0.4.0 or earlier. */}}
{{- define "chubby.hasOldPods" -}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace "chubby" -}}
{{- if and .status.readyReplicas (contains "$(POD_NAME).replicas." (toJson .spec.template.spec)) }}yes{{ end -}}
{{- end -}}
{{- end }}

{{/* The name of the cell's objects outside its namespace. */}}
{{- define "chubby.name" -}}
chubby-{{ .Values.cell }}
{{- end }}

{{/* Whom a NetworkPolicy admits as clients. */}}
{{- define "chubby.clientsFrom" -}}
- podSelector: {}
{{- range .Values.applications }}
- namespaceSelector:
    matchLabels: {kubernetes.io/metadata.name: {{ quote . }}}
{{- end }}
{{- range .Values.networkPolicy.clientsFrom }}
- {{ toJson . }}
{{- end }}
{{- end }}

{{/* The option for a list of a setting's name and value. Helm would print a large number as 2e+06. */}}
{{- define "chubby.setting" -}}
{{ printf "--%s=%v" (first .) (kindIs "string" (last .) | ternary (last .) (int64 (last .))) | quote }}
{{- end }}

{{/* What all pods have. */}}
{{- define "chubby.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  {{- if not .Values.platformAssignsUser }}
  runAsUser: 7401
  runAsGroup: 7401
  fsGroup: 7401
  {{- end }}
  seccompProfile: {type: RuntimeDefault}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{ toJson . }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{ toJson . }}
{{- end }}
{{- end }}

{{/* What all containers have. */}}
{{- define "chubby.container" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* A pod that runs the tool as an administrator. Its container comes last, and lacks a command. */}}
{{- define "chubby.administrator" -}}
{{ include "chubby.pod" . }}
volumes:
  - name: tmp
    emptyDir: {}
  - name: tls
    {{- include "chubby.clientVolume" (list . "chubby-administrator") | nindent 4 }}
containers:
  - name: chubby
    {{- include "chubby.container" . | nindent 4 }}
    env:
      - {name: CHUBBY_CELL, value: {{ quote .Values.cell }}}
      - name: CHUBBY_SERVERS
        value: {{ include "chubby.servers" . }}
      - {name: CHUBBY_TLS, value: /tls}
    {{- /* With --reuse-values, the values of version 0.4.0 lack the key and its defaults. */}}
    resources: {{ merge (deepCopy (.Values.toolResources | default dict)) (dict "requests" (dict "cpu" "10m" "memory" "32Mi")) | toJson }}
    volumeMounts:
      - {name: tls, mountPath: /tls, readOnly: true}
      - {name: tmp, mountPath: /tmp}
{{- end }}

{{- define "chubby.claim" -}}
accessModes: [ReadWriteOnce]
{{- with .class }}
storageClassName: {{ quote . }}
{{- end }}
resources:
  requests: {storage: {{ .size }}}
{{- end }}
