# One server. Its ports are open to this machine only, unless LISTEN names another address.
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
      NACOS_AUTH_ADMIN_PASSWORD: ${PHAROS_PASSWORD:?choose the password of the administrator}
    ports: ["${LISTEN:-127.0.0.1}:8848:8848", "${LISTEN:-127.0.0.1}:9848:9848"]
    volumes: ["data:/home/nacos/data"]
volumes:
  data:
