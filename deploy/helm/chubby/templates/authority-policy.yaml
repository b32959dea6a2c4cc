{{- range $whose, $ca := include "chubby.authorities" . | fromYaml }}
{{- if and $.Values.certManager.namespace $ca.generated }}
{{- $name := printf "%s.%s-authority" (include "chubby.name" $) $whose }}
---
# When the Secret of a CA is lost, cert-manager generates another CA, which nobody trusts. This
# policy prevents that once a replica has a certificate. Like the CA, it outlives the release.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}
  annotations: {helm.sh/resource-policy: keep}
spec:
  failurePolicy: Fail
  paramKind: {apiVersion: v1, kind: Secret}
  matchConstraints:
    namespaceSelector:
      matchLabels: {kubernetes.io/metadata.name: {{ quote $ca.namespace }}}
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [CREATE, UPDATE]
        resources: [secrets]
        resourceNames: [{{ $ca.secret }}]
  matchConditions:
    - name: by-cert-manager
      expression: >-
        request.userInfo.username ==
        'system:serviceaccount:{{ $.Values.certManager.namespace }}:{{ $.Values.certManager.serviceAccount }}'
  validations:
    - expression: oldObject != null && object.data['tls.key'] == oldObject.data['tls.key']
      message: >-
        the cell {{ $.Values.cell }} would not trust a new CA. Restore this Secret, or rotate the CA:
        see docs/kubernetes/security.md
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}
  annotations: {helm.sh/resource-policy: keep}
spec:
  policyName: {{ $name }}
  validationActions: [Deny]
  paramRef:
    name: chubby-0-{{ $ca.port }}
    namespace: {{ quote $.Release.Namespace }}
    parameterNotFoundAction: Allow
{{- end }}
{{- end }}
