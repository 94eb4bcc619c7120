# The cluster's own authority, and nothing else: whoever it signs for is somebody in this cluster.
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: weir-root
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: weir-authority
spec:
  isCA: true
  commonName: weir
  secretName: weir-authority
  duration: 87600h
  # With a new key, renewed pods and the others would not trust each other.
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Never}
  issuerRef: {name: weir-root, kind: Issuer, group: cert-manager.io}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: weir
spec:
  ca: {secretName: weir-authority}
---
# For the operator's weirctl.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: weir-admin
spec:
  commonName: admin
  secretName: weir-admin
  uris: ["spiffe://00000000-0000-4000-8000-000000000000/admin/admin"]
  usages: [digital signature, client auth, server auth]
  privateKey: {algorithm: ECDSA, size: 256}
  issuerRef: {name: weir, kind: Issuer, group: cert-manager.io}
