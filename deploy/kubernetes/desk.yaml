# deploy/helm/render makes this file from deploy/helm/chubby.
# The tool, as an administrator: kubectl -n chubby exec deploy/desk -- chubby status
apiVersion: apps/v1
kind: Deployment
metadata: {name: desk, namespace: "chubby"}
spec:
  selector:
    matchLabels: {app: chubby-desk}
  template:
    metadata:
      labels: {app: chubby-desk}
    spec:
      terminationGracePeriodSeconds: 1
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 7401
        runAsGroup: 7401
        fsGroup: 7401
        seccompProfile: {type: RuntimeDefault}
      volumes:
        - name: tmp
          emptyDir: {}
        - name: tls
          projected:
            defaultMode: 0440
            sources:
              - secret: {name: chubby-administrator}
              - secret: {name: chubby-berlin-clients-trust, optional: true}
      containers:
        - name: chubby
          image: "chubby:0.9.0"
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          env:
            - {name: CHUBBY_CELL, value: "berlin"}
            - name: CHUBBY_SERVERS
              value: chubby-0.chubby.svc:7401,chubby-1.chubby.svc:7401,chubby-2.chubby.svc:7401
            - {name: CHUBBY_TLS, value: /tls}
          resources: {"requests":{"cpu":"10m","memory":"32Mi"}}
          volumeMounts:
            - {name: tls, mountPath: /tls, readOnly: true}
            - {name: tmp, mountPath: /tmp}
          workingDir: /tmp
          command: [sleep, infinity]
