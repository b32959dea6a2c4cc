{{- /* Helm changes the StatefulSet before it creates the rollout policy, and pods of version 0.4.0
stay ready in a partition. This hook guards the first restart of such a cell. Under GitOps, where
`lookup` finds nothing, docs/kubernetes/rollouts.md gives the equivalent steps. */}}
{{- if include "chubby.hasOldPods" . }}
{{- $size := (lookup "apps/v1" "StatefulSet" .Release.Namespace "chubby").spec.replicas | int }}
apiVersion: v1
kind: Pod
metadata:
  name: chubby-wait-for-quorum
  namespace: {{ quote .Release.Namespace }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  restartPolicy: Never
  {{- include "chubby.administrator" . | nindent 2 }}
      command: [chubby]
      args: [member, can-stop, "{{ $size }}", --wait, --timeout=4m, "--servers={{ include "chubby.podServers" . }}"]
{{- if gt $size (int .Values.replicas) }}
  {{- fail (printf "upgrade with replicas=%d first, and then shrink the cell" $size) }}
{{- end }}
{{- end }}
