# Rollcall for one host. Every container of the project is an administrator of this member.
x-rollcall: &rollcall
  image: ${ROLLCALL_IMAGE:-rollcall}
  restart: unless-stopped
  cap_drop: [ALL]
  environment:
    ROLLCALL_SERVER: rollcall:7400

services:
  rollcall:
    <<: *rollcall
    command: dev --listen 0.0.0.0 --data /var/lib/rollcall
    volumes: ["rollcall:/var/lib/rollcall"]
    ports: ["127.0.0.1:7403:7403"]

  sync:
    <<: *rollcall
    command: sync --docker
    # The socket gives root on the host, so no other container gets it.
    user: "0"
    volumes: ["/var/run/docker.sock:/var/run/docker.sock"]

  gateway:
    <<: *rollcall
    command: gateway --listen 0.0.0.0:7404 --anonymous --all-services
    ports: ["127.0.0.1:7404:7404"]

volumes: { rollcall: {} }
