# Runs a standalone Pharos server.
# Ports are published on 127.0.0.1. Set LISTEN to publish them on another address.
name: pharos
services:
  pharos:
    image: pharos:@VERSION@
    restart: unless-stopped
    stop_grace_period: 30s
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    environment:
      MODE: standalone
      NACOS_AUTH_ENABLE: ${NACOS_AUTH_ENABLE:?set it to true, so that clients must log in; to keep applications without credentials working, also set PHAROS_AUTH_MODE=observe}
      PHAROS_AUTH_MODE: ${PHAROS_AUTH_MODE:-}
      NACOS_AUTH_ADMIN_PASSWORD: ${PHAROS_PASSWORD:?set it to a password for the nacos administrator account}
    ports: ["${LISTEN:-127.0.0.1}:8848:8848", "${LISTEN:-127.0.0.1}:9848:9848"]
    volumes: ["data:/home/nacos/data"]
volumes:
  data:
