# deploy/helm/render makes this file from deploy/helm/chubby.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: chubby, namespace: "chubby"}
spec:
  podSelector:
    matchLabels: {app: chubby}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 7501}]
      from:
        - podSelector:
            matchLabels: {app: chubby}
    - ports: [{port: 7401}]
      from:
        - podSelector: {}
        - {"namespaceSelector":{}}
    - ports: [{port: 7601}]
      from: [{"namespaceSelector":{}}]
---
apiVersion: v1
kind: Service
metadata: {name: replicas, namespace: "chubby"}
spec:
  # These names, chubby-N.replicas, resolve to pod addresses. Clients of version 0.4.0 use them.
  clusterIP: None
  # The replicas look for each other before any of them is ready.
  publishNotReadyAddresses: true
  selector: {app: chubby}
  ports:
    - {name: clients, port: 7401}
    - {name: peers, port: 7501}
    - {name: web, port: 7601}
---
# This address outlasts the pod, so a cached DNS answer stays correct.
apiVersion: v1
kind: Service
metadata:
  name: chubby-0
  namespace: "chubby"
  annotations: {helm.sh/resource-policy: keep}
spec:
  publishNotReadyAddresses: true
  selector: {app: chubby, statefulset.kubernetes.io/pod-name: chubby-0}
  ports:
    - {name: clients, port: 7401}
    - {name: peers, port: 7501}
---
# This address outlasts the pod, so a cached DNS answer stays correct.
apiVersion: v1
kind: Service
metadata:
  name: chubby-1
  namespace: "chubby"
  annotations: {helm.sh/resource-policy: keep}
spec:
  publishNotReadyAddresses: true
  selector: {app: chubby, statefulset.kubernetes.io/pod-name: chubby-1}
  ports:
    - {name: clients, port: 7401}
    - {name: peers, port: 7501}
---
# This address outlasts the pod, so a cached DNS answer stays correct.
apiVersion: v1
kind: Service
metadata:
  name: chubby-2
  namespace: "chubby"
  annotations: {helm.sh/resource-policy: keep}
spec:
  publishNotReadyAddresses: true
  selector: {app: chubby, statefulset.kubernetes.io/pod-name: chubby-2}
  ports:
    - {name: clients, port: 7401}
    - {name: peers, port: 7501}
---
# This address outlasts the pod, so a cached DNS answer stays correct.
apiVersion: v1
kind: Service
metadata:
  name: chubby-3
  namespace: "chubby"
  annotations: {helm.sh/resource-policy: keep}
spec:
  publishNotReadyAddresses: true
  selector: {app: chubby, statefulset.kubernetes.io/pod-name: chubby-3}
  ports:
    - {name: clients, port: 7401}
    - {name: peers, port: 7501}
---
# This address outlasts the pod, so a cached DNS answer stays correct.
apiVersion: v1
kind: Service
metadata:
  name: chubby-4
  namespace: "chubby"
  annotations: {helm.sh/resource-policy: keep}
spec:
  publishNotReadyAddresses: true
  selector: {app: chubby, statefulset.kubernetes.io/pod-name: chubby-4}
  ports:
    - {name: clients, port: 7401}
    - {name: peers, port: 7501}
---
# This address outlasts the pod, so a cached DNS answer stays correct.
apiVersion: v1
kind: Service
metadata:
  name: chubby-5
  namespace: "chubby"
  annotations: {helm.sh/resource-policy: keep}
spec:
  publishNotReadyAddresses: true
  selector: {app: chubby, statefulset.kubernetes.io/pod-name: chubby-5}
  ports:
    - {name: clients, port: 7401}
    - {name: peers, port: 7501}
---
# This address outlasts the pod, so a cached DNS answer stays correct.
apiVersion: v1
kind: Service
metadata:
  name: chubby-6
  namespace: "chubby"
  annotations: {helm.sh/resource-policy: keep}
spec:
  publishNotReadyAddresses: true
  selector: {app: chubby, statefulset.kubernetes.io/pod-name: chubby-6}
  ports:
    - {name: clients, port: 7401}
    - {name: peers, port: 7501}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: chubby, namespace: "chubby"}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: chubby}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: chubby, namespace: "chubby"}
spec:
  serviceName: replicas
  replicas: 3
  # No replica can begin without another one. Upgrades still go one by one.
  podManagementPolicy: Parallel
  minReadySeconds: 30
  selector:
    matchLabels: {app: chubby}
  template:
    metadata:
      labels: {app: chubby}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 7401
        runAsGroup: 7401
        fsGroup: 7401
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app: chubby}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: chubby}
      # A terminating replica keeps serving while the quorum needs it.
      terminationGracePeriodSeconds: 3630
      containers:
        - name: chubbyd
          image: "chubby:0.9.0"
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          args:
            - run
            - --data=/var/lib/chubby/data
            - --listen=[::]:7401
            - --listen-peer=[::]:7501
            - --listen-web=[::]:7601
            - --plaintext-web-beyond-loopback=yes
            - --web-pages=local
            - --tls=/tls/$(POD_NAME)/client-port
            - --tls-peer=/tls/$(POD_NAME)/peer-port
            - --advertise=$(POD_NAME).chubby.svc:7401
            - --advertise-peer=$(POD_NAME).chubby.svc:7501
            # With an empty volume it waits for `chubby cell init`, or returns to a cell that runs.
            - --new-cell=berlin
            # All seven possible replicas are listed, so that a resize does not restart this pod.
            - --join=chubby-0.chubby.svc:7401,chubby-1.chubby.svc:7401,chubby-2.chubby.svc:7401,chubby-3.chubby.svc:7401,chubby-4.chubby.svc:7401,chubby-5.chubby.svc:7401,chubby-6.chubby.svc:7401
            - --stop-wait=3600s
            - --backup-directory=/var/backups/chubby
            - --backup-every=1d
            - --backup-keep=7
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
          ports:
            - {name: clients, containerPort: 7401}
            - {name: peers, containerPort: 7501}
            - {name: web, containerPort: 7601}
          # A replica is ready while it counts toward the quorum; three failed probes outlast an
          # election. Only a hung event loop fails the liveness probe.
          startupProbe:
            httpGet: {path: /livez, port: web}
            periodSeconds: 2
            failureThreshold: 1800
            terminationGracePeriodSeconds: 30
          readinessProbe:
            httpGet: {path: /readyz, port: web}
            periodSeconds: 2
            failureThreshold: 3
          livenessProbe:
            httpGet: {path: /livez, port: web}
            periodSeconds: 10
            failureThreshold: 3
            # A hung replica does not react to SIGTERM, and is of no use to the quorum.
            terminationGracePeriodSeconds: 30
          resources: {"requests":{"cpu":"250m","memory":"256Mi"}}
          volumeMounts:
            - {name: data, mountPath: /var/lib/chubby}
            - {name: data, mountPath: /var/backups/chubby, subPath: backups}
            - {name: tls-0-client-port, mountPath: /tls/chubby-0/client-port, readOnly: true}
            - {name: tls-0-peer-port, mountPath: /tls/chubby-0/peer-port, readOnly: true}
            - {name: tls-1-client-port, mountPath: /tls/chubby-1/client-port, readOnly: true}
            - {name: tls-1-peer-port, mountPath: /tls/chubby-1/peer-port, readOnly: true}
            - {name: tls-2-client-port, mountPath: /tls/chubby-2/client-port, readOnly: true}
            - {name: tls-2-peer-port, mountPath: /tls/chubby-2/peer-port, readOnly: true}
            - {name: tls-3-client-port, mountPath: /tls/chubby-3/client-port, readOnly: true}
            - {name: tls-3-peer-port, mountPath: /tls/chubby-3/peer-port, readOnly: true}
            - {name: tls-4-client-port, mountPath: /tls/chubby-4/client-port, readOnly: true}
            - {name: tls-4-peer-port, mountPath: /tls/chubby-4/peer-port, readOnly: true}
            - {name: tls-5-client-port, mountPath: /tls/chubby-5/client-port, readOnly: true}
            - {name: tls-5-peer-port, mountPath: /tls/chubby-5/peer-port, readOnly: true}
            - {name: tls-6-client-port, mountPath: /tls/chubby-6/client-port, readOnly: true}
            - {name: tls-6-peer-port, mountPath: /tls/chubby-6/peer-port, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: tmp
          emptyDir: {}
        - name: tls-0-client-port
          projected:
            defaultMode: 0440
            sources:
              - secret: {name: chubby-0-client-port}
              - secret: {name: chubby-berlin-clients-trust, optional: true}
              - secret: {name: chubby-clients-canary, optional: true, items: [{key: tls.crt, path: canary.crt}]}
        - name: tls-0-peer-port
          projected:
            defaultMode: 0440
            sources:
              - secret: {name: chubby-0-peer-port}
              - secret: {name: chubby-berlin-peers-trust, optional: true}
              - secret: {name: chubby-peers-canary, optional: true, items: [{key: tls.crt, path: canary.crt}]}
        - name: tls-1-client-port
          projected:
            defaultMode: 0440
            sources:
              - secret: {name: chubby-1-client-port}
              - secret: {name: chubby-berlin-clients-trust, optional: true}
              - secret: {name: chubby-clients-canary, optional: true, items: [{key: tls.crt, path: canary.crt}]}
        - name: tls-1-peer-port
          projected:
            defaultMode: 0440
            sources:
              - secret: {name: chubby-1-peer-port}
              - secret: {name: chubby-berlin-peers-trust, optional: true}
              - secret: {name: chubby-peers-canary, optional: true, items: [{key: tls.crt, path: canary.crt}]}
        - name: tls-2-client-port
          projected:
            defaultMode: 0440
            sources:
              - secret: {name: chubby-2-client-port}
              - secret: {name: chubby-berlin-clients-trust, optional: true}
              - secret: {name: chubby-clients-canary, optional: true, items: [{key: tls.crt, path: canary.crt}]}
        - name: tls-2-peer-port
          projected:
            defaultMode: 0440
            sources:
              - secret: {name: chubby-2-peer-port}
              - secret: {name: chubby-berlin-peers-trust, optional: true}
              - secret: {name: chubby-peers-canary, optional: true, items: [{key: tls.crt, path: canary.crt}]}
        - name: tls-3-client-port
          projected:
            defaultMode: 0440
            sources:
              - secret: {name: chubby-3-client-port, optional: true}
              - secret: {name: chubby-berlin-clients-trust, optional: true}
              - secret: {name: chubby-clients-canary, optional: true, items: [{key: tls.crt, path: canary.crt}]}
        - name: tls-3-peer-port
          projected:
            defaultMode: 0440
            sources:
              - secret: {name: chubby-3-peer-port, optional: true}
              - secret: {name: chubby-berlin-peers-trust, optional: true}
              - secret: {name: chubby-peers-canary, optional: true, items: [{key: tls.crt, path: canary.crt}]}
        - name: tls-4-client-port
          projected:
            defaultMode: 0440
            sources:
              - secret: {name: chubby-4-client-port, optional: true}
              - secret: {name: chubby-berlin-clients-trust, optional: true}
              - secret: {name: chubby-clients-canary, optional: true, items: [{key: tls.crt, path: canary.crt}]}
        - name: tls-4-peer-port
          projected:
            defaultMode: 0440
            sources:
              - secret: {name: chubby-4-peer-port, optional: true}
              - secret: {name: chubby-berlin-peers-trust, optional: true}
              - secret: {name: chubby-peers-canary, optional: true, items: [{key: tls.crt, path: canary.crt}]}
        - name: tls-5-client-port
          projected:
            defaultMode: 0440
            sources:
              - secret: {name: chubby-5-client-port, optional: true}
              - secret: {name: chubby-berlin-clients-trust, optional: true}
              - secret: {name: chubby-clients-canary, optional: true, items: [{key: tls.crt, path: canary.crt}]}
        - name: tls-5-peer-port
          projected:
            defaultMode: 0440
            sources:
              - secret: {name: chubby-5-peer-port, optional: true}
              - secret: {name: chubby-berlin-peers-trust, optional: true}
              - secret: {name: chubby-peers-canary, optional: true, items: [{key: tls.crt, path: canary.crt}]}
        - name: tls-6-client-port
          projected:
            defaultMode: 0440
            sources:
              - secret: {name: chubby-6-client-port, optional: true}
              - secret: {name: chubby-berlin-clients-trust, optional: true}
              - secret: {name: chubby-clients-canary, optional: true, items: [{key: tls.crt, path: canary.crt}]}
        - name: tls-6-peer-port
          projected:
            defaultMode: 0440
            sources:
              - secret: {name: chubby-6-peer-port, optional: true}
              - secret: {name: chubby-berlin-peers-trust, optional: true}
              - secret: {name: chubby-peers-canary, optional: true, items: [{key: tls.crt, path: canary.crt}]}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
---
# This is no hook of Helm: `--wait` runs hooks when the replicas are ready, and they wait for this.
# A Job cannot be changed, so another pod gets another name.
apiVersion: batch/v1
kind: Job
metadata: {name: chubby-setup-db1e4c0c, namespace: "chubby"}
spec:
  backoffLimit: 100
  template:
    spec:
      restartPolicy: OnFailure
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
          command: [sh, -ec]
          args:
            - |
              chubby cell init --timeout 10m chubby-0.replicas.chubby.svc:7401 chubby-1.replicas.chubby.svc:7401 chubby-2.replicas.chubby.svc:7401
              # A cell from version 0.4.0 moves from its pods' names to their Services. Status 2 means
              # that a replica is not a member yet; the resize adds it with its Service's name.
              chubby member address 1 chubby-0.chubby.svc:7401 chubby-0.chubby.svc:7501
              chubby member address 2 chubby-1.chubby.svc:7401 chubby-1.chubby.svc:7501
              chubby member address 3 chubby-2.chubby.svc:7401 chubby-2.chubby.svc:7501
