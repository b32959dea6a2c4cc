apiVersion: v1
kind: Pod
metadata:
  name: chubby-test
  namespace: {{ quote .Release.Namespace }}
  annotations: {helm.sh/hook: test, helm.sh/hook-delete-policy: "before-hook-creation,hook-succeeded"}
spec:
  restartPolicy: Never
  {{- include "chubby.administrator" . | nindent 2 }}
      command: [sh, -ec]
      args:
        - |
          chubby lock --ephemeral --timeout 1m /ls/$CHUBBY_CELL/helm-test -- sh -c 'chubby check "$CHUBBY_SEQUENCER"'
          chubby status
