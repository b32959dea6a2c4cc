# A report that is made once a night. Kubernetes may start a CronJob twice, and so may a second
# cluster; `--once-per` skips the second run. The chart needs `applications: [shop]`.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: report, namespace: shop}
spec:
  secretName: report-chubby
  uris: ["spiffe://berlin/ns/shop/report"]
  usages: ["digital signature", "client auth"]
  privateKey: {algorithm: ECDSA, encoding: PKCS8, rotationPolicy: Always}
  issuerRef: {kind: ClusterIssuer, name: chubby-berlin}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: report, namespace: shop}
spec:
  schedule: "0 3 * * *"
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: OnFailure
          automountServiceAccountToken: false
          securityContext:
            runAsNonRoot: true
            runAsUser: 1000
            runAsGroup: 1000
            fsGroup: 1000
            seccompProfile: {type: RuntimeDefault}
          initContainers:
            # The tool is one static file, which runs in any image.
            - name: tool
              image: chubby:0.9.0
              command: [cp, /usr/bin/chubby, /tool/chubby]
              securityContext: &closed
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: {drop: [ALL]}
              volumeMounts:
                - {name: tool, mountPath: /tool}
          containers:
            - name: report
              command: [/tool/chubby, lock, --once-per, 20h, /ls/berlin/ns/shop/report, --]
              # Put your image and your program here.
              image: chubby:0.9.0
              args: [sh, -c, 'echo "reporting with token $CHUBBY_FENCING_TOKEN"']
              envFrom:
                - configMapRef: {name: chubby-berlin}
              env:
                - {name: CHUBBY_TLS, value: /tls}
              securityContext: *closed
              volumeMounts:
                - {name: tool, mountPath: /tool, readOnly: true}
                - {name: tls, mountPath: /tls, readOnly: true}
          volumes:
            - name: tool
              emptyDir: {}
            - name: tls
              projected:
                defaultMode: 0440
                sources:
                  - secret: {name: report-chubby}
                  # During a CA rotation, this bundle overrides the certificate's ca.crt.
                  - secret: {name: chubby-berlin-clients-trust, optional: true}
