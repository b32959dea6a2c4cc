{{/* Describes the certificate authorities `clients` and `peers`, as YAML. The value `tls` is absent
after `helm upgrade --reuse-values` from version 0.4.0. */}}
{{- define "chubby.authorities" -}}
{{- $name := include "chubby.name" . }}
{{- range $whose := list "clients" "peers" }}
{{- $given := get ($.Values.tls | default dict) $whose | default dict }}
{{- $wide := and $.Values.certManager.namespace (eq $whose "clients") | empty | not }}
{{- $own := ternary $name (print "chubby-" $whose) $wide }}
{{- if and $given.issuer $given.caSecret }}
{{- fail (printf "set only one of tls.%s.issuer and tls.%s.caSecret" $whose $whose) }}
{{- end }}
{{ $whose }}:
  wide: {{ $wide }}
  external: {{ not (empty $given.issuer) }}
  generated: {{ not (or $given.issuer $given.caSecret) }}
  issuer: {{ $given.issuer | default (ternary (dict "kind" "ClusterIssuer" "name" $own) (dict "name" $own) $wide) | toJson }}
  namespace: {{ ternary $.Values.certManager.namespace $.Release.Namespace $wide | quote }}
  secret: {{ $given.caSecret | default (ternary $own (print $own "-authority") $wide) | quote }}
  bundle: {{ $given.trustBundle | default "" | quote }}
  bundleSecret: {{ $name }}-{{ $whose }}-trust
  port: {{ trimSuffix "s" $whose }}-port
{{- end }}
{{- end }}

{{- define "chubby.clientsIssuer" -}}
{{ (include "chubby.authorities" . | fromYaml).clients.issuer | toJson }}
{{- end }}

{{- define "chubby.peersIssuer" -}}
{{ (include "chubby.authorities" . | fromYaml).peers.issuer | toJson }}
{{- end }}

{{/* The issuers that other namespaces can name, as JSON. The chart's own issuer is always listed,
because `kubectl apply` leaves it in place after a change to another issuer. */}}
{{- define "chubby.clusterIssuers" -}}
{{- $issuers := list (dict "kind" "ClusterIssuer" "name" (include "chubby.name" .)) }}
{{- range include "chubby.authorities" . | fromYaml }}
{{- if and .external (contains "Cluster" (.issuer.kind | default "")) }}
{{- $issuers = append $issuers .issuer }}
{{- end }}
{{- end }}
{{- toJson $issuers }}
{{- end }}

{{/* The volume of a client, for a list of the root context and the name of a certificate's Secret.
If the trust bundle exists, it overrides the Secret's ca.crt, so a CA rotation restarts no pods. */}}
{{- define "chubby.clientVolume" -}}
projected:
  defaultMode: 0440
  sources:
    - secret: {name: {{ last . }}}
    - secret: {name: {{ include "chubby.name" (first .) }}-clients-trust, optional: true}
{{- end }}

{{/* The certificates of every possible replica, so that a resize restarts no pods. Each certificate
needs its own volume, because a source cannot override a file that another lists in `items`. */}}
{{- define "chubby.replicaVolumes" -}}
{{- range $i := until 7 }}
{{- range $whose, $ca := include "chubby.authorities" $ | fromYaml }}
- name: tls-{{ $i }}-{{ $ca.port }}
  projected:
    defaultMode: 0440
    sources:
      - secret: {name: chubby-{{ $i }}-{{ $ca.port }}{{ if ge $i 3 }}, optional: true{{ end }}}
      - secret: {name: {{ $ca.bundleSecret }}, optional: true}
      - secret: {name: chubby-{{ $whose }}-canary, optional: true, items: [{key: tls.crt, path: canary.crt}]}
{{- end }}
{{- end }}
{{- end }}

{{- define "chubby.replicaMounts" -}}
{{- range $i := until 7 }}
{{- range list "client-port" "peer-port" }}
- {name: tls-{{ $i }}-{{ . }}, mountPath: /tls/chubby-{{ $i }}/{{ . }}, readOnly: true}
{{- end }}
{{- end }}
{{- end }}

{{/* For a list of PEM text and a TLS Secret, prints something if the text contains a certificate of
the Secret's chain. */}}
{{- define "chubby.trusts" -}}
{{- $data := (last .).data | default dict }}
{{- $chain := print (get $data "tls.crt" | b64dec) (get $data "ca.crt" | b64dec) | nospace }}
{{- range regexFindAll "[A-Za-z0-9+/]{100,}" $chain -1 }}
{{- if contains . (first $ | nospace) }}yes{{ end }}
{{- end }}
{{- end }}
