{{- /* Refusals of what would harm a cell. `helm template` sees no cluster, and makes only the first. */}}
{{- $name := include "chubby.name" . }}
{{- $home := .Values.certManager.namespace }}
{{- $cas := include "chubby.authorities" . | fromYaml }}
{{- if and (eq $cas.clients.issuer.name $cas.peers.issuer.name) (eq ($cas.clients.issuer.kind | default "Issuer") ($cas.peers.issuer.kind | default "Issuer")) }}
  {{- fail "clients and peers need different issuers, or a client could impersonate a replica" }}
{{- end }}
{{- if and .Values.applications (not $home) }}
  {{- fail "applications need certManager.namespace" }}
{{- end }}

{{- with lookup "v1" "Secret" .Release.Namespace "chubby-administrator" }}
  {{- $uri := dig "metadata" "annotations" "cert-manager.io/uri-sans" "" . }}
  {{- if and $uri (not (hasPrefix (printf "spiffe://%s/" $.Values.cell) $uri)) }}
    {{- fail (printf "this namespace has the cell of %s, which cannot be renamed: set `cell`" $uri) }}
  {{- end }}
{{- end }}

{{- if $home }}
  {{- /* The policy of an earlier release in another namespace would reject our certificates. */}}
  {{- with lookup "admissionregistration.k8s.io/v1" "ValidatingAdmissionPolicy" "" $name }}
    {{- $owner := dig "metadata" "annotations" "meta.helm.sh/release-namespace" $.Release.Namespace . }}
    {{- if ne $owner $.Release.Namespace }}
      {{- fail (printf "the name of the cell %s is reserved for the namespace %s. Choose another `cell`, or see \"Move to another namespace\" in docs/kubernetes/restore.md" $.Values.cell $owner) }}
    {{- end }}
  {{- end }}

  {{- /* The policy cannot refuse what was there before it. */}}
  {{- $policy := and (lookup "admissionregistration.k8s.io/v1" "ValidatingAdmissionPolicyBinding" "" $name) (lookup "admissionregistration.k8s.io/v1" "ValidatingAdmissionPolicy" "" $name) }}
  {{- range $issuer := include "chubby.clusterIssuers" . | fromJsonArray }}
    {{- if not (contains (printf "/%s'" $issuer.name) (toJson $policy)) }}
      {{- range $kind := list "Certificate" "CertificateRequest" }}
        {{- range (lookup "cert-manager.io/v1" $kind "" "").items }}
          {{- if and (eq .spec.issuerRef.name $issuer.name) (ne .metadata.namespace $.Release.Namespace) }}
            {{- fail (printf "the %s %s/%s names the issuer %s, and no policy has checked it: delete it first, or give the cell an issuer of its own" $kind .metadata.namespace .metadata.name $issuer.name) }}
          {{- end }}
        {{- end }}
      {{- end }}
    {{- end }}
  {{- end }}
{{- end }}
