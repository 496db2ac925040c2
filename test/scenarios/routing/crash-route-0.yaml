description: The only old instance in the callers' zone crashes and stays registered. The canary keeps its 0 %.
target: { zone: a }
limits:
  crashes: [dnsmasq, consul]
steps:
  - backends:
      old-a: { version: v1, zone: a }
      old-b: { version: v1, zone: b }
      old-c: { version: v1, zone: c }
      canary: { version: v2, zone: b }
  - rollcall: route web v2=0
  - callers: { start: all }
  - await: { to: { old-a: some, old-b+old-c+canary: any }, count: 10 }
  - crash: old-a
  # One call may already be on the broken connection.
  - calls: { feature: crashes, to: { old-b+old-c: 100 }, failed: 1, count: 20 }
  - calls: { feature: crashes, to: { old-b+old-c: 100 }, count: 100, parallel: 10 }
