{{- range $whose, $ca := include "chubby.authorities" . | fromYaml }}
{{- if $ca.bundle }}
{{- range prepend (eq $whose "clients" | ternary $.Values.applications list) $.Release.Namespace | uniq }}
---
apiVersion: v1
kind: Secret
metadata: {name: {{ $ca.bundleSecret }}, namespace: {{ quote . }}}
data:
  ca.crt: {{ b64enc $ca.bundle }}
{{- end }}
{{- end }}
{{- end }}
