# Takes the branches of the templates that the defaults do not.
image: {tag: "1"}
imagePullSecrets: [{name: pull}]
replicas: 5
podManagementPolicy: OrderedReady
existingSecret: own
env: {NACOS_AUTH_ENABLE: true, PHAROS_LIMITS_BODY: 20000000, TZ: Asia/Shanghai}
envFrom: [{secretRef: {name: mysql}}]
contextPath: /
probeScheme: HTTPS
dns: true
serviceAccountName: default
service: {type: LoadBalancer, nodePort: 30100, annotations: {a: b}}
storage: {className: fast}
networkPolicy: {enabled: true, from: [{namespaceSelector: {}}]}
podSecurityContext: {runAsUser: null, runAsGroup: null, fsGroup: null}
backup: {size: 1Gi, className: shared}
ingress: {enabled: true, host: pharos.test, className: nginx, tlsSecret: tls, annotations: {a: b}}
dashboard: {enabled: true}
sync: {enabled: true, namespaces: ["*"], existingSecret: token, caSecret: tls}
podLabels: {a: b}
podAnnotations: {a: b}
priorityClassName: system-cluster-critical
nodeSelector: {a: b}
tolerations: [{operator: Exists}]
topologySpreadConstraints: [{maxSkew: 1, topologyKey: zone, whenUnsatisfiable: ScheduleAnyway, labelSelector: {}}]
affinity: {nodeAffinity: {}}
volumes: [{name: tls, secret: {secretName: tls}}]
volumeMounts: [{name: tls, mountPath: /tls}]
