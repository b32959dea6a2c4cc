{{- /* Refusals of what would harm a cell. `helm template` sees no cluster, and makes only the first. */}}
{{- $name := include "chubby.name" . }}
{{- $home := .Values.certManager.namespace }}
{{- if and .Values.applications (not $home) }}
  {{- fail "applications need certManager.namespace" }}
{{- end }}

{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace "chubby" }}
  {{- if ne (int .spec.replicas) (int $.Values.replicas) }}
    {{- fail (printf "the cell has %d replicas, and the chart cannot change its members" (int .spec.replicas)) }}
  {{- end }}
{{- end }}
{{- with lookup "v1" "Secret" .Release.Namespace "chubby-administrator" }}
  {{- $uri := dig "metadata" "annotations" "cert-manager.io/uri-sans" "" . }}
  {{- if and $uri (not (hasPrefix (printf "spiffe://%s/" $.Values.cell) $uri)) }}
    {{- fail (printf "this namespace has the cell of %s, which cannot be renamed: set `cell`" $uri) }}
  {{- end }}
{{- end }}

{{- if $home }}
  {{- if and (lookup "v1" "Secret" .Release.Namespace "chubby-clients-authority") (not (lookup "v1" "Secret" $home $name)) }}
    {{- fail (printf "a new authority would shut out the cell's clients: copy the secret chubby-clients-authority to %s/%s, as the chart's README shows" $home $name) }}
  {{- end }}
  {{- /* The policy cannot refuse what was there before it. */}}
  {{- if not (lookup "admissionregistration.k8s.io/v1" "ValidatingAdmissionPolicyBinding" "" $name) }}
    {{- range $kind := list "Certificate" "CertificateRequest" }}
      {{- range (lookup "cert-manager.io/v1" $kind "" "").items }}
        {{- if and (eq .spec.issuerRef.name $name) (ne .metadata.namespace $.Release.Namespace) }}
          {{- fail (printf "the %s %s/%s names the issuer %s, and no policy has checked it: delete it first" $kind .metadata.namespace .metadata.name $name) }}
        {{- end }}
      {{- end }}
    {{- end }}
  {{- end }}
{{- end }}
