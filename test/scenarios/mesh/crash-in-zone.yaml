description: The only instance in the callers' zone crashes and stays registered. Calls go to the other zones.
callers: [envoy, proxyless]
target: { zone: a }
steps:
  - backends: { near: { zone: a, version: v1 }, far: { zone: b, version: v1 }, canary: { zone: a, version: v2 } }
  - rollcall: route web v2=0
  - callers: { start: all }
  - await: { to: near, count: 10 }
  - crash: near
  # One call may already be on the broken connection.
  - calls: { to: far, failed: 1, count: 100 }
