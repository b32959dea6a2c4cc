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
# Every pod forwards the connections of this Service to the leader. If your program needs no
# Service, remove it and the container `forward`.
apiVersion: v1
kind: Service
metadata: {name: billing, namespace: shop}
spec:
  selector: {app: billing}
  ports:
    - {name: http, port: 80, targetPort: 8000}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: billing, namespace: shop}
spec:
  replicas: 3
  # Standbys are ready too. An old pod stops only after a new one has been ready for some time, so a
  # version that cannot start stalls the rollout, and the old leader continues.
  minReadySeconds: 5
  strategy:
    rollingUpdate: {maxSurge: 100%, maxUnavailable: 0}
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
        # If the container `elect` is killed, this sidecar tells the cell, and a standby takes over
        # immediately. The program may still be finishing a piece of work at that time, so remove
        # --no-lock-delay unless its storage checks the fencing token.
        - name: reap
          restartPolicy: Always
          image: chubby:0.9.0
          command: [chubby, reap, --follow, --no-lock-delay]
          envFrom:
            - configMapRef: {name: chubby-berlin}
          env:
            - {name: CHUBBY_TLS, value: /tls}
            - {name: CHUBBY_SESSION_DIR, value: /sessions}
          securityContext: &closed
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: tls, mountPath: /tls, readOnly: true}
            - {name: sessions, mountPath: /sessions}
        # This starts a process for each connection. Under heavy traffic, use a real proxy, or let
        # clients find the leader with `chubby leader` or a client library. Each connection is
        # preceded by an empty one, which tests whether the leader is listening.
        - name: forward
          restartPolicy: Always
          image: chubby:0.9.0
          command: [sh, -ec]
          args:
            - |
              nc -ll -p 8000 -e sh -ec '
                  # While the leader changes, a new connection waits for the next one.
                  for attempt in $(seq 25); do
                      leader=$(tail -n 1 /leaders/log | tr -d "[]")
                      if [ -n "$leader" ] && nc -w 1 "${leader%:*}" "${leader##*:}" -e true; then
                          exec nc -w 5 "${leader%:*}" "${leader##*:}"
                      fi
                      sleep 0.2
                  done' &
              exec chubby leader --follow /ls/berlin/ns/shop/billing >/leaders/log
          envFrom:
            - configMapRef: {name: chubby-berlin}
          env:
            - {name: CHUBBY_TLS, value: /tls}
          # A terminating pod still gets connections until every node has updated the Service.
          lifecycle:
            preStop:
              exec: {command: [sleep, "5"]}
          # This succeeds only if the pod has reached the cell, and reaches the leader.
          readinessProbe:
            httpGet: {path: /, port: 8000}
            periodSeconds: 2
          securityContext: *closed
          volumeMounts:
            - {name: tls, mountPath: /tls, readOnly: true}
            - {name: leaders, mountPath: /leaders}
        # Sidecars are stopped after the program, one at a time and in reverse order. Keep this one
        # last, so that the pod resigns as soon as the program has exited.
        - name: elect
          restartPolicy: Always
          image: chubby:0.9.0
          command: [sh, -ec]
          args:
            - |
              trap exit TERM
              # A pod is a candidate when its program is warm.
              until wget -q -O /dev/null http://127.0.0.1:8080/; do sleep 1; done
              case $POD_IP in *:*) POD_IP="[$POD_IP]" ;; esac
              # The web server runs only while this pod leads, so no old token is left to read.
              exec chubby elect --address "$POD_IP:8080" /ls/berlin/ns/shop/billing -- sh -ec '
                  echo "$CHUBBY_FENCING_TOKEN" >/lead/token
                  echo "$CHUBBY_SEQUENCER" >/lead/sequencer
                  exec httpd -f -p 4040 -h /lead'
          envFrom:
            - configMapRef: {name: chubby-berlin}
          env:
            - {name: CHUBBY_TLS, value: /tls}
            - {name: CHUBBY_SESSION_DIR, value: /sessions}
            - name: POD_IP
              valueFrom:
                fieldRef: {fieldPath: status.podIP}
          # If the program stops answering, the sidecar is restarted, and so resigns.
          livenessProbe:
            httpGet: {path: /, port: 8080}
            initialDelaySeconds: 60
            periodSeconds: 5
          securityContext: *closed
          volumeMounts:
            - {name: tls, mountPath: /tls, readOnly: true}
            - {name: lead, mountPath: /lead}
            - {name: sessions, mountPath: /sessions}
      containers:
        # Put your image and your program here. It needs no certificate and no library.
        - name: billing
          image: chubby:0.9.0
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
          readinessProbe:
            httpGet: {path: /, port: 8080}
            periodSeconds: 2
          securityContext: *closed
          volumeMounts:
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: lead
          emptyDir: {}
        - name: leaders
          emptyDir: {}
        - name: sessions
          emptyDir: {medium: Memory}
        - name: tmp
          emptyDir: {}
        - name: tls
          projected:
            defaultMode: 0440
            sources:
              - secret: {name: billing-chubby}
              # During a CA rotation, this bundle overrides the certificate's ca.crt.
              - secret: {name: chubby-berlin-clients-trust, optional: true}
