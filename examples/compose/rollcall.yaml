# Rollcall for one host. Only the containers that mount the member's volume have its token.
x-rollcall: &rollcall
  image: ${ROLLCALL_IMAGE:-rollcall}
  restart: unless-stopped
  cap_drop: [ALL]
  environment:
    ROLLCALL_SERVER: rollcall:7400
    # The member writes both files at its first start.
    ROLLCALL_CA: /var/lib/rollcall/access/ca.crt
    ROLLCALL_TOKEN_FILE: /var/lib/rollcall/access/token

services:
  rollcall:
    <<: *rollcall
    command: dev --listen 0.0.0.0 --data /var/lib/rollcall
    volumes: ["rollcall:/var/lib/rollcall"]
    ports: ["127.0.0.1:7403:7403"]
    healthcheck: { test: [CMD, rollcall, whoami], interval: 5s, start_period: 1m }

  sync:
    <<: *rollcall
    command: sync --docker
    # The socket gives root on the host, so no other container gets it.
    user: "0"
    cap_add: [DAC_OVERRIDE] # To read the token, which belongs to the member's user.
    volumes: ["/var/run/docker.sock:/var/run/docker.sock", "rollcall:/var/lib/rollcall:ro"]
    depends_on: { rollcall: { condition: service_healthy } }

  gateway:
    <<: *rollcall
    command: gateway --listen 0.0.0.0:7404 --anonymous --all-services
    volumes: ["rollcall:/var/lib/rollcall:ro"]
    ports: ["127.0.0.1:7404:7404"]
    depends_on: { rollcall: { condition: service_healthy } }

volumes: { rollcall: {} }
