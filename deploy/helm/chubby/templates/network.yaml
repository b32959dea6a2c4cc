{{- $ns := .Release.Namespace -}}
apiVersion: v1
kind: Service
metadata: {name: replicas, namespace: {{ quote $ns }}}
spec:
  # These names, chubby-N.replicas, resolve to pod addresses. Clients of version 0.4.0 use them.
  clusterIP: None
  # The replicas look for each other before any of them is ready.
  publishNotReadyAddresses: true
  selector: {app: chubby}
  ports:
    - {name: clients, port: 7401}
    - {name: peers, port: 7501}
    - {name: web, port: 7601}
{{- /* All seven always exist: during a shrink, a replica needs its Service until it has left.
Helm keeps them because the member list names them, even after a rollback to version 0.4.0. */}}
{{- range $i := until 7 }}
---
# This address outlasts the pod, so a cached DNS answer stays correct.
apiVersion: v1
kind: Service
metadata:
  name: chubby-{{ $i }}
  namespace: {{ quote $ns }}
  annotations: {helm.sh/resource-policy: keep}
spec:
  publishNotReadyAddresses: true
  selector: {app: chubby, statefulset.kubernetes.io/pod-name: chubby-{{ $i }}}
  ports:
    - {name: clients, port: 7401}
    - {name: peers, port: 7501}
{{- end }}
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
