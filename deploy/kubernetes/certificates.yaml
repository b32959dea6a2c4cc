# deploy/helm/render makes this file from deploy/helm/chubby.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: chubby-clients
  namespace: "chubby"
  annotations: {helm.sh/resource-policy: keep}
spec:
  secretName: chubby-clients-authority
  isCA: true
  commonName: berlin clients
  duration: 87600h
  privateKey: {algorithm: ECDSA, rotationPolicy: Never}
  issuerRef: {name: chubby-root}
---
# The replicas verify this certificate, which is renewed every 15 minutes, to detect a replaced CA.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: chubby-clients-canary, namespace: "chubby"}
spec:
  secretName: chubby-clients-canary
  uris: ["spiffe://berlin/canary"]
  usages: ["digital signature", "client auth"]
  duration: 2h0m0s
  renewBefore: 1h45m0s
  revisionHistoryLimit: 1
  privateKey: {algorithm: ECDSA, encoding: PKCS8, rotationPolicy: Always}
  issuerRef: {"name":"chubby-clients"}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: chubby-peers
  namespace: "chubby"
  annotations: {helm.sh/resource-policy: keep}
spec:
  secretName: chubby-peers-authority
  isCA: true
  commonName: berlin peers
  duration: 87600h
  privateKey: {algorithm: ECDSA, rotationPolicy: Never}
  issuerRef: {name: chubby-root}
---
# The replicas verify this certificate, which is renewed every 15 minutes, to detect a replaced CA.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: chubby-peers-canary, namespace: "chubby"}
spec:
  secretName: chubby-peers-canary
  uris: ["spiffe://berlin/canary"]
  usages: ["digital signature", "client auth"]
  duration: 2h0m0s
  renewBefore: 1h45m0s
  revisionHistoryLimit: 1
  privateKey: {algorithm: ECDSA, encoding: PKCS8, rotationPolicy: Always}
  issuerRef: {"name":"chubby-peers"}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: chubby-0-client-port, namespace: "chubby"}
spec:
  secretName: chubby-0-client-port
  uris: ["spiffe://berlin/replica/1"]
  dnsNames: ["chubby-0.chubby.svc", "chubby-0.replicas.chubby.svc"]
  usages: ["digital signature", "server auth", "client auth"]
  privateKey: {algorithm: ECDSA, encoding: PKCS8, rotationPolicy: Always}
  issuerRef: {"name":"chubby-clients"}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: chubby-0-peer-port, namespace: "chubby"}
spec:
  secretName: chubby-0-peer-port
  uris: ["spiffe://berlin/replica/1"]
  dnsNames: ["chubby-0.chubby.svc", "chubby-0.replicas.chubby.svc"]
  usages: ["digital signature", "server auth", "client auth"]
  privateKey: {algorithm: ECDSA, encoding: PKCS8, rotationPolicy: Always}
  issuerRef: {"name":"chubby-peers"}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: chubby-1-client-port, namespace: "chubby"}
spec:
  secretName: chubby-1-client-port
  uris: ["spiffe://berlin/replica/2"]
  dnsNames: ["chubby-1.chubby.svc", "chubby-1.replicas.chubby.svc"]
  usages: ["digital signature", "server auth", "client auth"]
  privateKey: {algorithm: ECDSA, encoding: PKCS8, rotationPolicy: Always}
  issuerRef: {"name":"chubby-clients"}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: chubby-1-peer-port, namespace: "chubby"}
spec:
  secretName: chubby-1-peer-port
  uris: ["spiffe://berlin/replica/2"]
  dnsNames: ["chubby-1.chubby.svc", "chubby-1.replicas.chubby.svc"]
  usages: ["digital signature", "server auth", "client auth"]
  privateKey: {algorithm: ECDSA, encoding: PKCS8, rotationPolicy: Always}
  issuerRef: {"name":"chubby-peers"}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: chubby-2-client-port, namespace: "chubby"}
spec:
  secretName: chubby-2-client-port
  uris: ["spiffe://berlin/replica/3"]
  dnsNames: ["chubby-2.chubby.svc", "chubby-2.replicas.chubby.svc"]
  usages: ["digital signature", "server auth", "client auth"]
  privateKey: {algorithm: ECDSA, encoding: PKCS8, rotationPolicy: Always}
  issuerRef: {"name":"chubby-clients"}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: chubby-2-peer-port, namespace: "chubby"}
spec:
  secretName: chubby-2-peer-port
  uris: ["spiffe://berlin/replica/3"]
  dnsNames: ["chubby-2.chubby.svc", "chubby-2.replicas.chubby.svc"]
  usages: ["digital signature", "server auth", "client auth"]
  privateKey: {algorithm: ECDSA, encoding: PKCS8, rotationPolicy: Always}
  issuerRef: {"name":"chubby-peers"}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: chubby-3-client-port, namespace: "chubby"}
spec:
  secretName: chubby-3-client-port
  uris: ["spiffe://berlin/replica/4"]
  dnsNames: ["chubby-3.chubby.svc", "chubby-3.replicas.chubby.svc"]
  usages: ["digital signature", "server auth", "client auth"]
  privateKey: {algorithm: ECDSA, encoding: PKCS8, rotationPolicy: Always}
  issuerRef: {"name":"chubby-clients"}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: chubby-3-peer-port, namespace: "chubby"}
spec:
  secretName: chubby-3-peer-port
  uris: ["spiffe://berlin/replica/4"]
  dnsNames: ["chubby-3.chubby.svc", "chubby-3.replicas.chubby.svc"]
  usages: ["digital signature", "server auth", "client auth"]
  privateKey: {algorithm: ECDSA, encoding: PKCS8, rotationPolicy: Always}
  issuerRef: {"name":"chubby-peers"}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: chubby-4-client-port, namespace: "chubby"}
spec:
  secretName: chubby-4-client-port
  uris: ["spiffe://berlin/replica/5"]
  dnsNames: ["chubby-4.chubby.svc", "chubby-4.replicas.chubby.svc"]
  usages: ["digital signature", "server auth", "client auth"]
  privateKey: {algorithm: ECDSA, encoding: PKCS8, rotationPolicy: Always}
  issuerRef: {"name":"chubby-clients"}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: chubby-4-peer-port, namespace: "chubby"}
spec:
  secretName: chubby-4-peer-port
  uris: ["spiffe://berlin/replica/5"]
  dnsNames: ["chubby-4.chubby.svc", "chubby-4.replicas.chubby.svc"]
  usages: ["digital signature", "server auth", "client auth"]
  privateKey: {algorithm: ECDSA, encoding: PKCS8, rotationPolicy: Always}
  issuerRef: {"name":"chubby-peers"}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: chubby-5-client-port, namespace: "chubby"}
spec:
  secretName: chubby-5-client-port
  uris: ["spiffe://berlin/replica/6"]
  dnsNames: ["chubby-5.chubby.svc", "chubby-5.replicas.chubby.svc"]
  usages: ["digital signature", "server auth", "client auth"]
  privateKey: {algorithm: ECDSA, encoding: PKCS8, rotationPolicy: Always}
  issuerRef: {"name":"chubby-clients"}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: chubby-5-peer-port, namespace: "chubby"}
spec:
  secretName: chubby-5-peer-port
  uris: ["spiffe://berlin/replica/6"]
  dnsNames: ["chubby-5.chubby.svc", "chubby-5.replicas.chubby.svc"]
  usages: ["digital signature", "server auth", "client auth"]
  privateKey: {algorithm: ECDSA, encoding: PKCS8, rotationPolicy: Always}
  issuerRef: {"name":"chubby-peers"}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: chubby-6-client-port, namespace: "chubby"}
spec:
  secretName: chubby-6-client-port
  uris: ["spiffe://berlin/replica/7"]
  dnsNames: ["chubby-6.chubby.svc", "chubby-6.replicas.chubby.svc"]
  usages: ["digital signature", "server auth", "client auth"]
  privateKey: {algorithm: ECDSA, encoding: PKCS8, rotationPolicy: Always}
  issuerRef: {"name":"chubby-clients"}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: chubby-6-peer-port, namespace: "chubby"}
spec:
  secretName: chubby-6-peer-port
  uris: ["spiffe://berlin/replica/7"]
  dnsNames: ["chubby-6.chubby.svc", "chubby-6.replicas.chubby.svc"]
  usages: ["digital signature", "server auth", "client auth"]
  privateKey: {algorithm: ECDSA, encoding: PKCS8, rotationPolicy: Always}
  issuerRef: {"name":"chubby-peers"}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: chubby-administrator, namespace: "chubby"}
spec:
  secretName: chubby-administrator
  uris: ["spiffe://berlin/administrator/kubernetes"]
  usages: ["digital signature", "client auth"]
  privateKey: {algorithm: ECDSA, encoding: PKCS8, rotationPolicy: Always}
  issuerRef: {"name":"chubby-clients"}
---
# There are two authorities, because a client must not pass for a replica.
apiVersion: cert-manager.io/v1
kind: Issuer
metadata: {name: chubby-root, namespace: "chubby"}
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata: {name: chubby-clients, namespace: "chubby"}
spec:
  ca: {secretName: "chubby-clients-authority"}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata: {name: chubby-peers, namespace: "chubby"}
spec:
  ca: {secretName: "chubby-peers-authority"}
