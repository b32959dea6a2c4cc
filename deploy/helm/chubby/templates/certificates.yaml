{{- $ns := .Release.Namespace }}
{{- $home := .Values.certManager.namespace }}
{{- $name := include "chubby.name" . -}}
# There are two authorities, because a client must not pass for a replica.
apiVersion: cert-manager.io/v1
kind: Issuer
metadata: {name: chubby-root, namespace: {{ quote $ns }}}
spec:
  selfSigned: {}
{{- if $home }}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata: {name: {{ $name }}-root, namespace: {{ quote $home }}}
spec:
  selfSigned: {}
{{- end }}
{{- range $whose, $ca := include "chubby.authorities" . | fromYaml }}
{{- if $ca.generated }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $ca.issuer.name }}
  namespace: {{ quote $ca.namespace }}
  annotations: {helm.sh/resource-policy: keep}
spec:
  secretName: {{ $ca.secret }}
  isCA: true
  commonName: {{ $.Values.cell }} {{ $whose }}
  duration: 87600h
  privateKey: {algorithm: ECDSA, rotationPolicy: Never}
  issuerRef: {name: {{ ternary $name "chubby" $ca.wide }}-root}
{{- end }}
{{- if not $ca.external }}
---
apiVersion: cert-manager.io/v1
kind: {{ ternary "ClusterIssuer" "Issuer" $ca.wide }}
metadata: {name: {{ $ca.issuer.name }}{{ if not $ca.wide }}, namespace: {{ quote $ns }}{{ end }}}
spec:
  ca: {secretName: {{ quote $ca.secret }}}
{{- end }}
---
# The replicas verify this certificate, which is renewed every 15 minutes, to detect a replaced CA.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: chubby-{{ $whose }}-canary, namespace: {{ quote $ns }}}
spec:
  secretName: chubby-{{ $whose }}-canary
  uris: ["spiffe://{{ $.Values.cell }}/canary"]
  usages: ["digital signature", "client auth"]
  duration: 2h0m0s
  renewBefore: 1h45m0s
  revisionHistoryLimit: 1
  privateKey: {algorithm: ECDSA, encoding: PKCS8, rotationPolicy: Always}
  issuerRef: {{ toJson $ca.issuer }}
{{- end }}
{{- /* Every possible replica has certificates. A Secret that a shrink left behind would otherwise
miss a CA rotation, and cert-manager would reuse it when the cell grows again. */}}
{{- range $i := until 7 }}
{{- range $port := list "client" "peer" }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: chubby-{{ $i }}-{{ $port }}-port, namespace: {{ quote $ns }}}
spec:
  secretName: chubby-{{ $i }}-{{ $port }}-port
  uris: ["spiffe://{{ $.Values.cell }}/replica/{{ add1 $i }}"]
  dnsNames: ["chubby-{{ $i }}.{{ $ns }}.svc", "chubby-{{ $i }}.replicas.{{ $ns }}.svc"]
  usages: ["digital signature", "server auth", "client auth"]
  privateKey: {algorithm: ECDSA, encoding: PKCS8, rotationPolicy: Always}
  issuerRef: {{ include (printf "chubby.%ssIssuer" $port) $ }}
{{- end }}
{{- end }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: chubby-administrator, namespace: {{ quote $ns }}}
spec:
  secretName: chubby-administrator
  uris: ["spiffe://{{ .Values.cell }}/administrator/kubernetes"]
  usages: ["digital signature", "client auth"]
  privateKey: {algorithm: ECDSA, encoding: PKCS8, rotationPolicy: Always}
  issuerRef: {{ include "chubby.clientsIssuer" . }}
{{- if .Values.monitoring.tls }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: chubby-monitoring, namespace: {{ quote $ns }}}
spec:
  secretName: chubby-monitoring
  uris: ["spiffe://{{ .Values.cell }}/monitoring/kubernetes"]
  usages: ["digital signature", "client auth"]
  privateKey: {algorithm: ECDSA, encoding: PKCS8, rotationPolicy: Always}
  issuerRef: {{ include "chubby.clientsIssuer" . }}
{{- end }}
