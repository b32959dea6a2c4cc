{{- $ns := .Release.Namespace -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: chubby, namespace: {{ quote $ns }}}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: chubby}
