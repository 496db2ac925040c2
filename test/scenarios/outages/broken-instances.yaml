description: Two of ten instances count as healthy, but fail their calls.
callers: [library, gateway, dnsmasq, envoy-http, consul]
limits:
  respond with 500: [dnsmasq, consul]
  respond with 503: [dnsmasq, consul]
  hang: [dnsmasq, envoy, consul]
steps:
  - rollcall: fail-open web full
  - backends: { w1..8: {}, error1..2: { check: true, checkMs: 3000 } }
  - callers: { start: all }
  - await: { to: w1..8+error1..2 }
  - respond: { backends: error1..2, calls: 500 }
  # Without avoidance, 200 calls would fail. A slow machine has time for more trials.
  - measure:
      feature: respond with 500
      to: { w1..8: 100, error1..2: any }
      count: 1000
      trials: { callers: [library, gateway, envoy], failed: 130 }

  # New instances, which no caller avoids yet.
  - deregister: error1..2
  - backends: { busy1..2: { check: true, checkMs: 3000 } }
  - await: { to: w1..8+busy1..2 }
  - respond: { backends: busy1..2, calls: 503 }
  - measure:
      feature: respond with 503
      to: { w1..8: 100, busy1..2: any }
      count: 1000
      trials: { callers: [library-grpc, envoy], failed: 130 }

  - deregister: busy1..2
  - backends: { hung1..2: { check: true, checkMs: 3000 } }
  - await: { to: w1..8+hung1..2 }
  - respond: { backends: hung1..2, calls: hang }
  - measure:
      feature: hang
      to: { w1..8: 100, hung1..2: any }
      timeoutMs: 3000
      trials: { callers: [library, gateway], failed: 10 }
