{{- /* The value is missing after `helm upgrade --reuse-values` from version 0.4.0. */ -}}
{{- if ne (toString .Values.manageMembers) "false" -}}
# Makes the cell's membership match the number of replicas, and then idles. Unlike a Job, a
# Deployment runs again when an earlier size returns, and cancels the previous resize.
apiVersion: apps/v1
kind: Deployment
metadata: {name: resize, namespace: {{ quote .Release.Namespace }}}
spec:
  strategy:
    type: Recreate
  selector:
    matchLabels: {app: chubby-resize}
  template:
    metadata:
      labels: {app: chubby-resize}
    spec:
      terminationGracePeriodSeconds: 1
      {{- include "chubby.administrator" . | nindent 6 }}
          command: [sh, -ec]
          args:
            - |
              chubby cell resize --numbered --timeout 1h "$CHUBBY_SERVERS"
              exec sleep infinity
{{- end }}
