description: A backup from before a deployment is restored, and Consul's clients do not register again.
callers: [library, gateway, dnsmasq, envoy-http, consul]
limits:
  nobody registers again: [dnsmasq, envoy, consul]
steps:
  - rollcall: fail-open web full
  - backends: { old1..5: { registration: consul, check: true, checkMs: 3000 } }
  - listed: { passing: 5 }
  - rollcall: snapshot save backup.rollcall
  - deregister: old1..5
  - crash: old1..5
  - backends: { new1..5: { registration: consul, check: true, checkMs: 3000 } }
  - callers: { start: all }
  - await: { to: new1..5 }
  - startCalls: { callers: [library, gateway], pauseMs: 500 }
  - members: { wipe: a }
  - rollcall: snapshot restore backup.rollcall --config a.yaml
  - members: { start: a }
  - listed: { failing: 5 }
  # xDS waits a minute.
  - await: { callers: envoy, failed: all, count: 5, waitTimeoutMs: 150000 }
  - measure: { feature: nobody registers again, to: { new1..5: 100 } }
  - revive: new1..5
  - await: { to: new1..5 }
  - stopCalls: { callers: [library, gateway], to: { new1..5: 100 } }
