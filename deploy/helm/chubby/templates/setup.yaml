{{- $ns := .Release.Namespace -}}
{{- $setup := include "chubby.setup" . -}}
# This is no hook of Helm: `--wait` runs hooks when the replicas are ready, and they wait for this.
# A Job cannot be changed, so another pod gets another name.
apiVersion: batch/v1
kind: Job
metadata: {name: chubby-setup-{{ sha256sum $setup | trunc 8 }}, namespace: {{ quote $ns }}}
spec:
  backoffLimit: 100
  template:
    spec:
      {{- $setup | nindent 6 }}
