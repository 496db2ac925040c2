# Members a, b and c of cluster-configs/compose-tls.yaml, which mounts this file into each. All other keys have their
# defaults; cluster-configs/single.yaml explains each.

# compose-tls.yaml gives each container the name of its member.
memberId: ${HOSTNAME}
dataDirectory: /var/lib/rollcall

initialMembers:
  - id: a
    peer: a:7401
    client: a:7400
  - id: b
    peer: b:7401
    client: b:7400
  - id: c
    peer: c:7401
    client: c:7400

listen:
  client: 0.0.0.0:7400
  peer: 0.0.0.0:7401
  http: 0.0.0.0:7402

# The folder that `rollcall init` has made for the member.
tls:
  certificate: tls/member.crt
  key: tls/member.key
  memberCa: tls/members-ca.crt
  clientCa: tls/clients-ca.crt

# The certificate that `rollcall init` makes for you. Every other client needs a role.
auth:
  administrators: [cert:operator]
  enforce: true
