# A cluster on MySQL with the defaults of the Nacos Helm chart: parallel startup, members from a
# headless Service, an emptyDir, placeholders for secrets, and no readiness probe. Unlike the chart,
# it has no peer finder, and does not delay the startup probe by three minutes. The security context
# is only there for the restricted level, and PHAROS_AUTH_MODE is the choice that Pharos requires.
apiVersion: v1
kind: Service
metadata: {name: nacos-hs}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: nacos}
  ports: [{name: http, port: 8848}]
---
apiVersion: v1
kind: Service
metadata: {name: nacos-cs}
spec:
  selector: {app.kubernetes.io/name: nacos}
  ports: [{name: http, port: 8848}, {name: grpc, port: 9848}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: nacos}
spec:
  serviceName: nacos-hs
  replicas: 3
  podManagementPolicy: Parallel
  selector: {matchLabels: {app.kubernetes.io/name: nacos}}
  template:
    metadata: {labels: {app.kubernetes.io/name: nacos}}
    spec:
      securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
      volumes: [{name: data, emptyDir: {}}]
      containers:
        - name: nacos
          image: $IMAGE
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          startupProbe: {failureThreshold: 39, periodSeconds: 5, timeoutSeconds: 10, httpGet: {port: 8080, path: /v3/console/health/readiness}}
          livenessProbe: {initialDelaySeconds: 10, periodSeconds: 5, timeoutSeconds: 10, httpGet: {port: 8080, path: /v3/console/health/liveness}}
          env:
            - {name: NACOS_SERVER_PORT, value: "8848"}
            - {name: NACOS_APPLICATION_PORT, value: "8848"}
            - {name: PREFER_HOST_MODE, value: hostname}
            - {name: NACOS_AUTH_TOKEN, value: nil}
            - {name: NACOS_AUTH_IDENTITY_KEY, value: nil}
            - {name: NACOS_AUTH_IDENTITY_VALUE, value: nil}
            - {name: PHAROS_AUTH_MODE, value: observe}
            - {name: SERVICE_NAME, value: nacos-hs}
            - {name: DOMAIN_NAME, value: cluster.local}
            - {name: POD_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: SPRING_DATASOURCE_PLATFORM, value: mysql}
            - {name: MYSQL_SERVICE_HOST, value: $DB_HOST}
            - {name: MYSQL_SERVICE_PORT, value: "$DB_PORT"}
            - {name: MYSQL_SERVICE_DB_NAME, value: nacos}
            - {name: MYSQL_SERVICE_USER, value: pods}
            - {name: MYSQL_SERVICE_PASSWORD, value: secret}
            - {name: MYSQL_SERVICE_DB_PARAM, value: "characterEncoding=utf8&connectTimeout=1000&socketTimeout=3000&autoReconnect=true&useSSL=false"}
          volumeMounts:
            - {name: data, subPath: data, mountPath: /home/nacos/data}
            - {name: data, subPath: logs, mountPath: /home/nacos/logs}
