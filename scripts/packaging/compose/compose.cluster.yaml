# Runs a three-node Pharos cluster.
# Ports are published on 127.0.0.1. Set LISTEN to publish them on another address.
name: pharos-cluster
x-node: &node
  image: pharos:@VERSION@
  restart: unless-stopped
  stop_grace_period: 45s # a node can delay its stop by 12 seconds
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  environment:
    MODE: cluster
    PREFER_HOST_MODE: hostname
    NACOS_SERVERS: pharos1:8848 pharos2:8848 pharos3:8848
    NACOS_AUTH_ENABLE: ${NACOS_AUTH_ENABLE:?set it to true, so that clients must log in; to keep applications without credentials working, also set PHAROS_AUTH_MODE=observe}
    PHAROS_AUTH_MODE: ${PHAROS_AUTH_MODE:-}
    NACOS_AUTH_ADMIN_PASSWORD: ${PHAROS_PASSWORD:?set it to a password for the nacos administrator account}
    PHAROS_CLUSTER_SECRET: ${PHAROS_CLUSTER_SECRET:?set it to a long random secret that the nodes use to authenticate each other}
services:
  pharos1:
    <<: *node
    hostname: pharos1
    ports: ["${LISTEN:-127.0.0.1}:8848:8848", "${LISTEN:-127.0.0.1}:9848:9848"]
    volumes: ["data1:/home/nacos/data"]
  pharos2:
    <<: *node
    hostname: pharos2
    ports: ["${LISTEN:-127.0.0.1}:8858:8848", "${LISTEN:-127.0.0.1}:9858:9848"]
    volumes: ["data2:/home/nacos/data"]
  pharos3:
    <<: *node
    hostname: pharos3
    ports: ["${LISTEN:-127.0.0.1}:8868:8848", "${LISTEN:-127.0.0.1}:9868:9848"]
    volumes: ["data3:/home/nacos/data"]
volumes:
  data1:
  data2:
  data3:
