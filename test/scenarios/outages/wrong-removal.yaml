description: A script deregisters working instances. Undo restores the persistent ones.
callers: [library, gateway, dnsmasq, envoy-http, consul]
limits:
  removes leased instances: all
steps:
  - rollcall: fail-open web full
  - backends:
      native: { check: true, checkMs: 3000 }
      spring: { registration: consul, check: true, checkMs: 3000 }
  - callers: { start: all }
  - await: { to: [native, spring] }
  - deregister: [native, spring]
  - await: { failed: all, count: 10, parallel: 10 }
  - rollcall: { args: undo --since 10m --yes, output: restored 2 instances }
  - measure: { feature: removes persistent instances, to: [native, spring] }

  - crash: [native, spring]
  - backends: { leased: { registration: session } }
  - await: { to: leased }
  - rollcall: snapshot save backup.rollcall
  - rollcall: deregister web --id leased
  - rollcall: { args: undo --since 10m --yes, output: must register again }
  - rollcall: snapshot restore backup.rollcall --into-running
  - measure: { feature: removes leased instances, to: leased, count: 20, parallel: 20 }
  - revive: leased
  - await: { to: leased }
