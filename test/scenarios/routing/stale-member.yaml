description: Callers keep their instances when the only reachable member has an older state.
members: 3
callers: [library, gateway, envoy, proxyless, nginx, consul]
steps:
  - backends: { old: {} }
  - callers: { start: all }
  - await: { to: old, count: 10 }
  - members: { stop: a }
  - backends: { new: {} }
  - deregister: old
  - await: { to: new }
  - startCalls: { pauseMs: 500 }
  - members: { kill: [b, c] }
  - members: { start: a }
  # Longer than the minute for which xDS holds back the responses of a new cluster.
  - holdMs: 70000
  - stopCalls: { to: new }
  - members: { start: [b, c] }
  - backends: { newest: {} }
  - await: { to: [new, newest], count: 10, pauseMs: 20, waitTimeoutMs: 150000 }
