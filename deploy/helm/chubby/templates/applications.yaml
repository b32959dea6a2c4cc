{{- if .Values.certManager.namespace }}
{{- $name := include "chubby.name" . -}}
# Every namespace can name a ClusterIssuer, so this policy says what it may ask for. The policy
# outlives the release, as the authority does.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}
  annotations: {helm.sh/resource-policy: keep}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [cert-manager.io]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE]
        resources: [certificates, certificaterequests]
      - apiGroups: [certificates.k8s.io]
        apiVersions: ["*"]
        operations: [CREATE]
        resources: [certificatesigningrequests]
  matchConditions:
    - name: names-the-issuer
      expression: >-
        {{- range $i, $issuer := include "chubby.clusterIssuers" . | fromJsonArray }}
        {{ if $i }}|| {{ end }}(request.kind.kind == 'CertificateSigningRequest'
        ? object.spec.signerName == '{{ lower .kind }}s.{{ .group | default "cert-manager.io" }}/{{ .name }}'
        : object.spec.issuerRef.name == '{{ .name }}'
          && object.spec.issuerRef.?kind.orValue('') == '{{ .kind }}'
          && request.namespace != '{{ $.Release.Namespace }}')
        {{- end }}
    - name: asks-for-something-new
      expression: oldObject == null || object.spec != oldObject.spec
  variables:
    - name: isCertificate
      expression: request.kind.kind == 'Certificate'
    - name: prefix
      expression: "'spiffe://{{ .Values.cell }}/ns/' + request.namespace + '/'"
  validations:
    # The names in a request are encoded, and a policy cannot read them.
    - expression: >-
        variables.isCertificate || request.kind.kind == 'CertificateRequest' && request.userInfo.username ==
        'system:serviceaccount:{{ .Values.certManager.namespace }}:{{ .Values.certManager.serviceAccount }}'
      message: only cert-manager may send requests to this issuer; make a Certificate
    {{- with (include "chubby.authorities" . | fromYaml).peers }}
    {{- if contains "Cluster" (.issuer.kind | default "") }}
    - expression: object.spec.?issuerRef.name.orValue('') != '{{ .issuer.name }}'
      message: this issuer is reserved for the cell's replicas
    {{- end }}
    {{- end }}
    - expression: request.?namespace.orValue('') in {{ toJson .Values.applications }}
      message: this namespace is not among the `applications` of the cell's chart
    - expression: >-
        !variables.isCertificate || has(object.spec.uris) && size(object.spec.uris) == 1
        && object.spec.uris[0].matches('^' + variables.prefix + '[a-z0-9][a-z0-9.-]{0,62}$')
      messageExpression: "'uris must be one name, ' + variables.prefix + 'NAME'"
    - expression: >-
        !variables.isCertificate || has(object.spec.usages) && 'client auth' in object.spec.usages
        && object.spec.usages.all(u, u in ['client auth', 'digital signature', 'key encipherment'])
      message: usages must be "digital signature" and "client auth"
    - expression: >-
        !variables.isCertificate || object.spec.all(field, field in ['uris', 'usages', 'issuerRef',
        'secretName', 'secretTemplate', 'privateKey', 'keystores', 'additionalOutputFormats',
        'duration', 'renewBefore', 'renewBeforePercentage', 'revisionHistoryLimit']
        || field == 'isCA' && object.spec.isCA == false)
      message: a client's certificate has no names but its URI, and is no authority
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}
  annotations: {helm.sh/resource-policy: keep}
spec:
  policyName: {{ $name }}
  validationActions: [Deny]
{{- $hasOldPods := include "chubby.hasOldPods" . }}
{{- range .Values.applications }}
---
# For `envFrom` in the application's pods.
apiVersion: v1
kind: ConfigMap
metadata: {name: {{ $name }}, namespace: {{ quote . }}}
data:
  CHUBBY_CELL: {{ quote $.Values.cell }}
  {{- /* Old pods cannot serve the new names until they have received new certificates. */}}
  CHUBBY_SERVERS: {{ include "chubby.servers" $ }}{{ if $hasOldPods }},{{ include "chubby.podServers" $ }}{{ end }}
{{- end }}
{{- end }}
