{{- if .Values.certManager.namespace }}
{{- $ns := .Release.Namespace }}
{{- $name := print (include "chubby.name" .) ".rollout" -}}
# The StatefulSet controller ignores disruption budgets, so this policy makes it wait for the other
# replicas. The policy outlives the release: an API server may stop refreshing its cache of
# StatefulSets once the last policy that reads them is deleted.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}
  annotations: {helm.sh/resource-policy: keep}
spec:
  failurePolicy: Fail
  paramKind: {apiVersion: apps/v1, kind: StatefulSet}
  matchConstraints:
    namespaceSelector:
      matchLabels: {kubernetes.io/metadata.name: {{ quote $ns }}}
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [DELETE]
        resources: [pods]
        resourceNames: [chubby-0, chubby-1, chubby-2, chubby-3, chubby-4, chubby-5, chubby-6]
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [CREATE]
        resources: [pods/eviction]
        resourceNames: [chubby-0, chubby-1, chubby-2, chubby-3, chubby-4, chubby-5, chubby-6]
  matchConditions:
    # In some clusters, all controllers share the second identity.
    - name: eviction-or-controller
      expression: >-
        request.operation == 'CREATE' || request.userInfo.username in
        ['system:serviceaccount:kube-system:statefulset-controller', 'system:kube-controller-manager']
    - name: cell-is-meant-to-run
      expression: params != null && params.spec.replicas > 0 && !has(params.metadata.deletionTimestamp)
  variables:
    - name: ready
      expression: params.status.?readyReplicas.orValue(0)
    - name: pods
      expression: params.status.?replicas.orValue(0)
    # Other controllers, such as the one for node taints, mark a pod as a DisruptionTarget first.
    - name: stopsReadyReplica
      expression: >-
        request.operation == 'DELETE' && !has(oldObject.metadata.deletionTimestamp)
        && !has(namespaceObject.metadata.deletionTimestamp)
        && oldObject.metadata.?ownerReferences.orValue([]).exists(o, o.uid == params.metadata.uid)
        && oldObject.status.?conditions.orValue([]).exists(c, c.type == 'Ready' && c.status == 'True')
        && !oldObject.status.conditions.exists(c, c.type == 'DisruptionTarget' && c.status == 'True')
  validations:
    # A replica becomes unready when it is removed from the cell's membership.
    - expression: >-
        !variables.stopsReadyReplica || int(request.name.substring(size('chubby-'))) < params.spec.replicas
      reason: Forbidden
      messageExpression: >-
        request.name + ' is still a voting member: waiting for deployment/resize to remove it from the cell.'
        + ' Resize with the chart value `replicas`, not with `kubectl scale`'
    - expression: >-
        !variables.stopsReadyReplica
        || variables.ready == params.spec.replicas && variables.pods == params.spec.replicas
      reason: Forbidden
      messageExpression: >-
        'the quorum may need ' + request.name + ': waiting because ' + string(variables.ready) + ' of '
        + string(params.spec.replicas) + ' replicas are ready. Run `chubby doctor`.'
        + ' If this rollout repairs the unready pod, delete that pod'
    # The rules above must not pass on a status that predates the change.
    - expression: >-
        !variables.stopsReadyReplica
        || params.status.?observedGeneration.orValue(0) == params.metadata.generation
        && oldObject.metadata.labels['controller-revision-hash'] != params.status.?updateRevision.orValue('')
      reason: Forbidden
      message: waiting for the StatefulSet's status to be updated, which is normal when a rollout starts
    # During a shrink, the disruption budget already assumes the smaller quorum.
    - expression: >-
        request.operation != 'CREATE' || variables.pods <= params.spec.replicas
        || variables.ready == variables.pods
      reason: Forbidden
      message: the cell is shrinking and a replica is unready; drain the node again after the resize
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}
  annotations: {helm.sh/resource-policy: keep}
spec:
  policyName: {{ $name }}
  paramRef: {name: chubby, namespace: {{ quote $ns }}, parameterNotFoundAction: Allow}
  validationActions: [Deny]
{{- end }}
