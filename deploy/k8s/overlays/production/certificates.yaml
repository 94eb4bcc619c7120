# Each pod gets a certificate of its own, and never sees another's. The UUID is the cluster's: change it in all places.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: controller
spec:
  template:
    spec:
      containers:
        - name: controller
          env:
            - {name: WEIR_CLUSTER_KEY_FILE, value: /etc/weir/cluster-key/cluster-key}
          volumeMounts:
            - {name: cluster-key, mountPath: /etc/weir/cluster-key, readOnly: true}
      volumes:
        - name: certificates
          secret: null
          csi:
            driver: csi.cert-manager.io
            readOnly: true
            volumeAttributes:
              csi.cert-manager.io/issuer-name: weir
              csi.cert-manager.io/issuer-kind: Issuer
              csi.cert-manager.io/common-name: "${POD_NAME}"
              csi.cert-manager.io/uri-sans: "spiffe://00000000-0000-4000-8000-000000000000/controller/${POD_NAME}"
              csi.cert-manager.io/dns-names: "${POD_NAME}.controller.${POD_NAMESPACE}.svc"
              csi.cert-manager.io/key-usages: "digital signature,server auth,client auth"
              csi.cert-manager.io/duration: 2160h
              csi.cert-manager.io/fs-group: "7311"
        - name: cluster-key
          secret: {secretName: weir-cluster-key, defaultMode: 0440}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: broker
spec:
  template:
    spec:
      volumes:
        - name: certificates
          secret: null
          csi:
            driver: csi.cert-manager.io
            readOnly: true
            volumeAttributes:
              csi.cert-manager.io/issuer-name: weir
              csi.cert-manager.io/issuer-kind: Issuer
              csi.cert-manager.io/common-name: "${POD_NAME}"
              csi.cert-manager.io/uri-sans: "spiffe://00000000-0000-4000-8000-000000000000/broker/${POD_NAME}"
              csi.cert-manager.io/dns-names: "weir-api.${POD_NAMESPACE}.svc,weir-api.${POD_NAMESPACE}.svc.cluster.local,\
                ${POD_NAME}.broker.${POD_NAMESPACE}.svc,kinesis.${POD_NAMESPACE}.svc,kinesis.${POD_NAMESPACE}.svc.cluster.local"
              csi.cert-manager.io/key-usages: "digital signature,server auth,client auth"
              csi.cert-manager.io/duration: 2160h
              csi.cert-manager.io/fs-group: "7311"
