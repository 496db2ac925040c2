description: One of two instances crashes before a burst. Retries lose no call, and avoid the last resort.
callers: [envoy]
steps:
  - backends: { old-a: { version: v1 }, old-b: { version: v1 }, canary: { version: v2 } }
  - rollcall: route web v2=0
  - callers: { start: all }
  - await: { to: [old-a, old-b], count: 10 }
  - crash: old-a
  # One call may already be on the broken connection.
  - calls: { to: old-b, failed: 1, count: 300, parallel: 100 }
  - deregister: old-a
  - crash: old-b
  - await: { to: canary }
