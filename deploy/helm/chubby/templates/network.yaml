{{- $ns := .Release.Namespace -}}
apiVersion: v1
kind: Service
metadata: {name: replicas, namespace: {{ quote $ns }}}
spec:
  # A name for each replica: clients find the master by themselves, and need no balancer.
  clusterIP: None
  # The replicas look for each other before any of them is ready.
  publishNotReadyAddresses: true
  selector: {app: chubby}
  ports:
    - {name: clients, port: 7401}
    - {name: peers, port: 7501}
    - {name: web, port: 7601}
{{- if .Values.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: chubby, namespace: {{ quote $ns }}}
spec:
  podSelector:
    matchLabels: {app: chubby}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 7501}]
      from:
        - podSelector:
            matchLabels: {app: chubby}
    - ports: [{port: 7401}]
      from:
        {{- include "chubby.clientsFrom" . | nindent 8 }}
    {{- with .Values.networkPolicy.metricsFrom }}
    - ports: [{port: 7601}]
      from: {{ toJson . }}
    {{- end }}
{{- end }}
