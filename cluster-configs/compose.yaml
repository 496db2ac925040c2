# Three members in containers on this machine:
#
#   docker compose -f cluster-configs/compose.yaml up --build --detach
#   docker compose -f cluster-configs/compose.yaml exec a rollcall status
#
# docs/operating/containers.md says more. These members use no TLS: they trust everybody in their network, and their
# ports are published on 127.0.0.1 alone.

x-member: &member
  image: ${ROLLCALL_IMAGE:-rollcall}
  build:
    context: ..
    args:
      BASE: ${ROLLCALL_BASE:-node:26-bookworm-slim}
      BUILD_BASE: ${ROLLCALL_BUILD_BASE:-node:26-bookworm-slim}
  networks: [members]
  # For the command line in the containers.
  environment:
    ROLLCALL_SERVER: a:7400,b:7400,c:7400
  restart: unless-stopped
  # More than stopGraceMs: a member hands leadership over and lets calls end before it goes.
  stop_grace_period: 10s
  # A member writes to its volume and nowhere else, and needs no privileges.
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  # On a busy machine, a member gets several times the processor time of another container.
  cpu_shares: 10240
  # The thread that holds elections may run before the others of its container (nice -10): a capability would not reach
  # the image's user.
  # Docker without root cannot raise the limit: set ROLLCALL_NICE_LIMIT=0 there.
  ulimits:
    nice: ${ROLLCALL_NICE_LIMIT:-30}
  # The image of a release has no program but `rollcall`. `whoami` needs no right, and succeeds only if this member
  # reaches a leader with a majority. `status` would fail in all containers when one member is down.
  healthcheck:
    test: ["CMD", "rollcall", "whoami", "--server", "127.0.0.1:7400", "--timeout", "3s"]
    interval: 10s
    timeout: 5s
    start_period: 10s

services:
  a:
    <<: *member
    volumes: ["data-a:/var/lib/rollcall", "./containers/a.yaml:/etc/rollcall/member.yaml:ro"]
    ports: ["127.0.0.1:7410:7400", "127.0.0.1:7412:7402"]
  b:
    <<: *member
    volumes: ["data-b:/var/lib/rollcall", "./containers/b.yaml:/etc/rollcall/member.yaml:ro"]
    ports: ["127.0.0.1:7420:7400", "127.0.0.1:7422:7402"]
  c:
    <<: *member
    volumes: ["data-c:/var/lib/rollcall", "./containers/c.yaml:/etc/rollcall/member.yaml:ro"]
    ports: ["127.0.0.1:7430:7400", "127.0.0.1:7432:7402"]

networks:
  members:

# A name of one letter would be read as a drive of Windows.
volumes:
  # The names on disk are those of the first release, so that its data is found again.
  data-a:
    name: ${COMPOSE_PROJECT_NAME:-cluster-configs}_a
  data-b:
    name: ${COMPOSE_PROJECT_NAME:-cluster-configs}_b
  data-c:
    name: ${COMPOSE_PROJECT_NAME:-cluster-configs}_c
