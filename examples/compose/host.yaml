# The shop on one of several hosts, beside a cluster with TLS. See docs/guides/docker.md.
name: shop

x-rollcall: &rollcall
  image: ${ROLLCALL_IMAGE:-rollcall}
  restart: unless-stopped
  cap_drop: [ALL]
  environment:
    ROLLCALL_SERVER: ${MEMBERS:?list the members, such as 10.0.0.1:7400,10.0.0.2:7400}
    ROLLCALL_CA: /run/secrets/ca
    ROLLCALL_TOKEN_FILE: /run/secrets/token

services:
  sync:
    <<: *rollcall
    command: sync --docker --host-address ${HOST_ADDRESS:?name the address at which the other hosts reach this one}
    secrets: [ca, { source: sync, target: token }]
    user: "0"
    volumes: ["/var/run/docker.sock:/var/run/docker.sock"]

  gateway:
    <<: *rollcall
    command: gateway --listen 0.0.0.0:7404 --anonymous --all-services
    secrets: [ca, { source: gateway, target: token }]
    ports: ["127.0.0.1:7404:7404"]

  # Each service has its own ports, so that an outdated address never leads to another service. A deployment needs
  # twice as many as there are containers.
  web:
    extends: { file: compose.yaml, service: web }
    ports: ["${HOST_ADDRESS}:8100-8119:8080"]

  stock:
    extends: { file: compose.yaml, service: stock }
    ports: ["${HOST_ADDRESS}:8120-8139:8081"]

secrets:
  ca: { file: credentials/ca.crt }
  sync: { file: credentials/sync }
  gateway: { file: credentials/gateway }
