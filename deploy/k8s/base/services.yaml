# Names of the pods, for each other and for clients. Also for pods that are not ready: a cluster becomes ready only when
# they find each other.
apiVersion: v1
kind: Service
metadata:
  name: controller
  labels: {app.kubernetes.io/component: controller}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: weir, app.kubernetes.io/component: controller}
  ports:
    - {name: weir, port: 7301, targetPort: weir}
    - {name: metrics, port: 9301, targetPort: metrics}
---
apiVersion: v1
kind: Service
metadata:
  name: broker
  labels: {app.kubernetes.io/component: broker}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: weir, app.kubernetes.io/component: broker}
  ports:
    - {name: weir, port: 7311, targetPort: weir}
    - {name: kinesis, port: 7443, targetPort: kinesis}
    - {name: metrics, port: 9311, targetPort: metrics}
---
# Where native clients begin: WEIR_BOOTSTRAP=weir-bootstrap.NAMESPACE.svc:7301
apiVersion: v1
kind: Service
metadata:
  name: weir-bootstrap
spec:
  selector: {app.kubernetes.io/name: weir, app.kubernetes.io/component: controller}
  ports:
    - {name: weir, port: 7301, targetPort: weir}
---
# The AWS endpoint: https://weir-api.NAMESPACE.svc. It includes brokers that are not ready, because readiness only paces rolling
# updates: while one broker is down, none is ready and the others still serve. The chart has a probe that does both.
apiVersion: v1
kind: Service
metadata:
  name: weir-api
spec:
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: weir, app.kubernetes.io/component: broker}
  ports:
    - {name: kinesis, port: 443, targetPort: kinesis}
---
# The same, for clients that already use this name. Prefer weir-api: the AWS SDK for Java 1 takes what follows "kinesis." for the region.
apiVersion: v1
kind: Service
metadata:
  name: kinesis
spec:
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: weir, app.kubernetes.io/component: broker}
  ports:
    - {name: kinesis, port: 443, targetPort: kinesis}
