description: Each instance retires and is replaced, while no POST fails or arrives twice.
quick: true
limits:
  rolling restarts: haproxy
steps:
  - backends: { old1..2: { registration: session } }
  - callers: { start: all }
  - await: { to: old1..2, count: 10 }
  - startCalls: { method: POST, pauseMs: 50 }
  - retire: old1
  - backends: { new1: { registration: session } }
  - await: { to: [old2, new1], count: 10, pauseMs: 20 }
  - retire: old2
  - backends: { new2: { registration: session } }
  - await: { to: new1..2, count: 10, pauseMs: 20 }
  - stopCalls: { feature: rolling restarts, to: { old1..2+new1..2: 100 }, attempts: 1 }
