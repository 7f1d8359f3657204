# A Nacos cluster as its Helm chart deploys one with MySQL and persistence: ordered startup, members
# from a headless Service, subpaths of one volume, and no fsGroup. The pause image stands in for
# Nacos. The security context is only there for the restricted level.
apiVersion: v1
kind: Service
metadata: {name: nacos-hs}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: nacos}
  ports: [{name: http, port: 8848}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: nacos}
spec:
  serviceName: nacos-hs
  replicas: 3
  podManagementPolicy: OrderedReady
  selector: {matchLabels: {app.kubernetes.io/name: nacos}}
  template:
    metadata: {labels: {app.kubernetes.io/name: nacos}}
    spec:
      securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: nacos
          image: registry.test/pause:1
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          startupProbe: {initialDelaySeconds: 180, httpGet: {port: 8080, path: /v3/console/health/readiness}}
          livenessProbe: {initialDelaySeconds: 10, periodSeconds: 5, timeoutSeconds: 10, httpGet: {port: 8080, path: /v3/console/health/liveness}}
          envFrom: [{configMapRef: {name: nacos-db}}]
          env:
            - {name: NACOS_APPLICATION_PORT, value: "8848"}
            - {name: PREFER_HOST_MODE, value: hostname}
            - {name: SERVICE_NAME, value: nacos-hs}
            - {name: DOMAIN_NAME, value: cluster.local}
            - {name: POD_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: SPRING_DATASOURCE_PLATFORM, value: mysql}
            - {name: MYSQL_SERVICE_DB_NAME, value: nacos}
            - {name: MYSQL_SERVICE_USER, value: pods}
            - {name: MYSQL_SERVICE_PASSWORD, value: secret}
          volumeMounts:
            - {name: data, subPath: peer-finder, mountPath: /home/nacos/plugins/peer-finder}
            - {name: data, subPath: data, mountPath: /home/nacos/data}
            - {name: data, subPath: logs, mountPath: /home/nacos/logs}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
