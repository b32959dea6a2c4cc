{{- define "chubby.test" -}}
restartPolicy: Never
{{ include "chubby.administrator" . }}
    command: [sh, -ec]
    args:
      - |
        chubby lock --ephemeral --timeout 1m /ls/$CHUBBY_CELL/helm-test -- sh -c 'chubby check "$CHUBBY_SEQUENCER"'
        chubby status
{{- end }}
{{- $test := include "chubby.test" . -}}
# Without --skip-tests, `helm template | kubectl apply` creates this pod too. A pod cannot be
# changed, so its name depends on its specification.
apiVersion: v1
kind: Pod
metadata:
  name: chubby-test-{{ sha256sum $test | trunc 8 }}
  namespace: {{ quote .Release.Namespace }}
  annotations: {helm.sh/hook: test, helm.sh/hook-delete-policy: "before-hook-creation,hook-succeeded"}
spec:
  {{- $test | nindent 2 }}
