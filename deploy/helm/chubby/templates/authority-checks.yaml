{{- /* Early refusals of CA changes that would disconnect clients or replicas. `helm template` skips
them; authority-policy.yaml and the canary certificates do not depend on `lookup`. */}}
{{- $ns := .Release.Namespace }}
{{- $manual := "see docs/kubernetes/security.md" }}
{{- range $whose, $ca := include "chubby.authorities" . | fromYaml }}
{{- with $replica := lookup "v1" "Secret" $ns (print "chubby-0-" $ca.port) }}
  {{- $installed := lookup "v1" "Secret" $ns $ca.bundleSecret }}
  {{- $issuer := dig "metadata" "annotations" "cert-manager.io/issuer-name" $ca.issuer.name $replica }}
  {{- if $ca.external }}
    {{- if and (ne $issuer $ca.issuer.name) (not $installed) }}
      {{- fail (printf "before you change the issuer, install tls.%s.trustBundle with the old and the new CA: %s" $whose $manual) }}
    {{- end }}
  {{- else }}
    {{- $signer := lookup "v1" "Secret" $ca.namespace $ca.secret }}
    {{- $trusted := $ca.bundle | default (dig "data" "ca.crt" "" ($installed | default $replica) | b64dec) }}
    {{- if and (not $signer) $ca.wide $ca.generated (lookup "v1" "Secret" $ns "chubby-clients-authority") }}
      {{- fail (printf "a new authority would shut out the cell's clients: copy the secret chubby-clients-authority to %s/%s, as the chart's README shows" $ca.namespace $ca.secret) }}
    {{- else if not $signer }}
      {{- fail (printf "the CA of the cell's %s is missing. Restore the Secret %s/%s, or rotate the CA: %s" $whose $ca.namespace $ca.secret $manual) }}
    {{- else if not (include "chubby.trusts" (list $trusted $signer)) }}
      {{- fail (printf "the replicas do not trust the CA in the Secret %s/%s. Restore the previous CA, or put both in tls.%s.trustBundle: %s" $ca.namespace $ca.secret $whose $manual) }}
    {{- end }}
  {{- end }}

  {{- if and $ca.bundle (ne (b64enc $ca.bundle) (dig "data" "ca.crt" "" $installed)) }}
    {{- $issuers := list $issuer $ca.issuer.name (ternary (include "chubby.name" $) "" $ca.wide) }}
    {{- range $namespace := prepend (ternary $.Values.applications list $ca.wide) $ns }}
      {{- range (lookup "cert-manager.io/v1" "Certificate" $namespace "").items }}
        {{- $secret := and (has .spec.issuerRef.name $issuers) (lookup "v1" "Secret" $namespace .spec.secretName) }}
        {{- if and $secret (dig "data" "ca.crt" "" $secret) (not (include "chubby.trusts" (list $ca.bundle $secret))) }}
          {{- fail (printf "tls.%s.trustBundle lacks the CA of the Certificate %s/%s. Renew that certificate first: %s" $whose $namespace .metadata.name $manual) }}
        {{- end }}
      {{- end }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}
