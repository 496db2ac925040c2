description: A backup from before a deployment is restored. Its dead instances yield to those that register again.
callers: [library, gateway, dnsmasq, envoy-http, consul]
steps:
  - rollcall: fail-open web full
  - backends: { old1..10: { registration: session } }
  - rollcall: snapshot save backup.rollcall
  - deregister: old1..10
  - crash: old1..10
  - backends: { new1..10: { registration: session } }
  - callers: { start: all }
  - await: { to: new1..10 }
  - startCalls: { callers: [library, gateway, envoy], pauseMs: 200 }
  - members: { wipe: a }
  - rollcall: snapshot restore backup.rollcall --config a.yaml
  - members: { start: a }
  - listed: { passing: 20 }
  # Calls to it show that a caller follows the new cluster. xDS waits a minute.
  - backends: { new11: { registration: session } }
  - holdMs: 45000
  - await: { to: new1..11, waitTimeoutMs: 120000 }
  - measure: { feature: old backup, to: { new1..11: 100 } }
  - stopCalls: { callers: [library, gateway, envoy], to: { new1..11: 100 } }
