# One member with TLS on its own machine of a Docker swarm. Each member is a stack, so that one is updated after the
# other:
#
#   ROLLCALL_MEMBER=a docker stack deploy --detach=false --compose-file cluster-configs/swarm.yaml rollcall-a
#
# docs/operating/containers.md says what to do before.

services:
  member:
    image: ${ROLLCALL_IMAGE:-rollcall}
    # The machine's own ports: the members and their clients know each other by the addresses of the machines.
    ports:
      - { target: 7400, published: 7400, mode: host }
      - { target: 7401, published: 7401, mode: host }
      - { target: 7402, published: 7402, mode: host }
    volumes: ["data:/var/lib/rollcall"]
    configs:
      - { source: member, target: /etc/rollcall/member.yaml }
    secrets:
      - { source: certificate, target: /etc/rollcall/member.crt, uid: "1000" }
      - { source: key, target: /etc/rollcall/member.key, uid: "1000", mode: 0400 }
      - { source: members-ca, target: /etc/rollcall/members-ca.crt, uid: "1000" }
      - { source: clients-ca, target: /etc/rollcall/clients-ca.crt, uid: "1000" }
    # More than stopGraceMs: a member hands leadership over and lets calls end before it goes.
    stop_grace_period: 10s
    # A member writes to its volume and nowhere else, and needs no privileges.
    read_only: true
    cap_drop: [ALL]
    # The thread that holds elections may run before the others of its container (nice -10). Where Docker may not raise
    # the limit, the container does not start: set ROLLCALL_NICE_LIMIT=0 there.
    ulimits:
      nice: ${ROLLCALL_NICE_LIMIT:-30}
    # No healthcheck: the swarm ends a member whose check is late, as it may be on a busy machine.
    deploy:
      replicas: 1
      placement:
        constraints: ["node.labels.rollcall == ${ROLLCALL_MEMBER:?names the member}"]
      # Never two with the same data.
      update_config: { order: stop-first }
      restart_policy: { condition: any, delay: 1s }

volumes:
  data:

# A swarm never changes configs and secrets. Renewed files need new names: raise ROLLCALL_ISSUE.
configs:
  member:
    name: rollcall-${ROLLCALL_MEMBER}-member-${ROLLCALL_ISSUE:-1}
    file: ${ROLLCALL_CLUSTER:-../rollcall-cluster}/${ROLLCALL_MEMBER}/member.yaml
secrets:
  certificate:
    name: rollcall-${ROLLCALL_MEMBER}-certificate-${ROLLCALL_ISSUE:-1}
    file: ${ROLLCALL_CLUSTER:-../rollcall-cluster}/${ROLLCALL_MEMBER}/member.crt
  key:
    name: rollcall-${ROLLCALL_MEMBER}-key-${ROLLCALL_ISSUE:-1}
    file: ${ROLLCALL_CLUSTER:-../rollcall-cluster}/${ROLLCALL_MEMBER}/member.key
  members-ca:
    name: rollcall-${ROLLCALL_MEMBER}-members-ca-${ROLLCALL_ISSUE:-1}
    file: ${ROLLCALL_CLUSTER:-../rollcall-cluster}/${ROLLCALL_MEMBER}/members-ca.crt
  clients-ca:
    name: rollcall-${ROLLCALL_MEMBER}-clients-ca-${ROLLCALL_ISSUE:-1}
    file: ${ROLLCALL_CLUSTER:-../rollcall-cluster}/${ROLLCALL_MEMBER}/clients-ca.crt
