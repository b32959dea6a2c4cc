{{- if .Values.desk.enabled -}}
# The tool, as an administrator: kubectl -n {{ .Release.Namespace }} exec deploy/desk -- chubby status
apiVersion: apps/v1
kind: Deployment
metadata: {name: desk, namespace: {{ quote .Release.Namespace }}}
spec:
  selector:
    matchLabels: {app: chubby-desk}
  template:
    metadata:
      labels: {app: chubby-desk}
    spec:
      terminationGracePeriodSeconds: 1
      {{- include "chubby.administrator" . | nindent 6 }}
          workingDir: /tmp
          command: [sleep, infinity]
{{- end }}
