# The UUID is the cluster's: change it in all places.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: console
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
              csi.cert-manager.io/uri-sans: "spiffe://00000000-0000-4000-8000-000000000000/console/${POD_NAME}"
              csi.cert-manager.io/key-usages: "digital signature,client auth"
              csi.cert-manager.io/duration: 2160h
              csi.cert-manager.io/fs-group: "7311"
