description: Eleven equal instances with long-tailed latency share the calls evenly.
alone: true
callers: [library, gateway, envoy, xds-node, haproxy, nginx]
steps:
  - backends: { w1..11: {} }
  - callers: { start: all }
  - await: { to: w1..11, count: 110 }
  - latency: { backends: w1..11, ms: 40, tail: 1 }
  # The mean is 9.1 %.
  - await: { to: w1..11, atMost: { backends: w1..11, percent: 14 }, count: 330, everyMs: 50, waitTimeoutMs: 300000 }
  - busiest: { name: long tail, of: w1..11, count: 1100, everyMs: 50 }
