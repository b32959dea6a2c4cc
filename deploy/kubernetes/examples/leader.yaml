# Three pods run a program, and one of them leads. The chart needs `applications: [shop]`.
#
# The program asks http://127.0.0.1:4040/token before each piece of work. If its pod leads, the answer
# is the fencing token, which it passes to its storage; otherwise the connection is refused.
# /sequencer is for `chubby check`.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: billing, namespace: shop}
spec:
  secretName: billing-chubby
  uris: ["spiffe://berlin/ns/shop/billing"]
  usages: ["digital signature", "client auth"]
  privateKey: {algorithm: ECDSA, encoding: PKCS8, rotationPolicy: Always}
  issuerRef: {kind: ClusterIssuer, name: chubby-berlin}
---
# Only the leader's pod is ready, so this leads to it. It follows a change some seconds late.
apiVersion: v1
kind: Service
metadata: {name: billing, namespace: shop}
spec:
  selector: {app: billing}
  ports:
    - {name: http, port: 80, targetPort: 8080}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: billing, namespace: shop}
spec:
  replicas: 3
  # Standbys never get ready, so a rollout must not wait for them: it replaces all pods at once, and
  # `kubectl rollout status` does not return.
  strategy:
    rollingUpdate: {maxSurge: 100%, maxUnavailable: 100%}
  progressDeadlineSeconds: 2147483647
  selector:
    matchLabels: {app: billing}
  template:
    metadata:
      labels: {app: billing}
    spec:
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        seccompProfile: {type: RuntimeDefault}
      initContainers:
        # A sidecar is stopped after the program, so the pod leads until the program has exited.
        - name: elect
          restartPolicy: Always
          image: chubby:0.4.0
          command: [sh, -ec]
          args:
            - |
              trap exit TERM
              # A pod is a candidate when its program is warm.
              until wget -q -O /dev/null http://127.0.0.1:8080/; do sleep 1; done
              # The web server runs only while this pod leads, so no old token is left to read.
              exec chubby elect --address "$POD_IP:8080" /ls/berlin/ns/shop/billing -- sh -ec '
                  echo "$CHUBBY_FENCING_TOKEN" >/lead/token
                  echo "$CHUBBY_SEQUENCER" >/lead/sequencer
                  exec httpd -f -p 4040 -h /lead'
          envFrom:
            - configMapRef: {name: chubby-berlin}
          env:
            - {name: CHUBBY_TLS, value: /tls}
            - name: POD_IP
              valueFrom:
                fieldRef: {fieldPath: status.podIP}
          readinessProbe:
            httpGet: {path: /token, port: 4040}
            periodSeconds: 1
            failureThreshold: 1
          # If the program stops answering, the sidecar is restarted, and so resigns.
          livenessProbe:
            httpGet: {path: /, port: 8080}
            initialDelaySeconds: 60
            periodSeconds: 5
          securityContext: &closed
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: tls, mountPath: /tls, readOnly: true}
            - {name: lead, mountPath: /lead}
      containers:
        # Put your image and your program here. It needs no certificate and no library.
        - name: billing
          image: chubby:0.4.0
          command: [sh, -ec]
          args:
            - |
              trap exit TERM
              echo "billing in $POD_NAME" >/tmp/index.html
              httpd -p 8080 -h /tmp
              while sleep 1; do
                  if token=$(wget -q -O - http://127.0.0.1:4040/token 2>/dev/null); then
                      echo "leading with token $token"
                  else
                      echo "standing by"
                  fi
              done
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
          securityContext: *closed
          volumeMounts:
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: lead
          emptyDir: {}
        - name: tmp
          emptyDir: {}
        - name: tls
          projected:
            defaultMode: 0440
            sources:
              - secret: {name: billing-chubby}
              # During a CA rotation, this bundle overrides the certificate's ca.crt.
              - secret: {name: chubby-berlin-clients-trust, optional: true}
