{{- if and .Values.monitoring.enabled (.Capabilities.APIVersions.Has "monitoring.coreos.com/v1") }}
{{- range $job := .Values.gateway.enabled | ternary (list "chubby" "chubby-gateway") (list "chubby") }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $job }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{ toJson $.Values.monitoring.labels }}
spec:
  selector:
    matchLabels: {app: {{ $job }}}
  podMetricsEndpoints:
    - port: web
      interval: 10s
      {{- $hasTLS := and $.Values.monitoring.tls (eq $job "chubby") }}
      {{- if $hasTLS }}
      {{- $ca := (include "chubby.authorities" $ | fromYaml).clients }}
      scheme: https
      tlsConfig:
        ca:
          secret: {name: {{ empty $ca.bundle | ternary "chubby-monitoring" $ca.bundleSecret }}, key: ca.crt}
        cert:
          secret: {name: chubby-monitoring, key: tls.crt}
        keySecret: {name: chubby-monitoring, key: tls.key}
      {{- end }}
      # The alerts and the dashboard expect these labels. A pod's name outlasts its address.
      relabelings:
        - {action: replace, targetLabel: job, replacement: {{ $job }}}
        - {action: replace, targetLabel: cell, replacement: {{ quote $.Values.cell }}}
        - action: replace
          targetLabel: instance
          sourceLabels: [__meta_kubernetes_pod_name, __meta_kubernetes_namespace]
          separator: .
        {{- if $hasTLS }}
        # A replica's certificate has its DNS names, but not its address.
        - action: replace
          targetLabel: __address__
          sourceLabels: [__meta_kubernetes_pod_name]
          replacement: ${1}.replicas.{{ $.Release.Namespace }}.svc:7601
        {{- end }}
---
{{- end }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: chubby
  namespace: {{ quote .Release.Namespace }}
  labels: {{ toJson .Values.monitoring.labels }}
spec:
  {{- .Files.Get "files/alerts.yml" | trim | nindent 2 }}
    # A pod without an address is not a target, so the alerts need to know how many to expect.
    - name: chubby-targets
      rules:
        - record: chubby:targets:expected
          expr: vector({{ int .Values.replicas }})
          labels: {job: chubby, cell: {{ quote .Values.cell }}}
        {{- if .Values.gateway.enabled }}
        - record: chubby:targets:expected
          expr: vector({{ int .Values.gateway.replicas }})
          labels: {job: chubby-gateway, cell: {{ quote .Values.cell }}}
        {{- end }}
{{- end }}
