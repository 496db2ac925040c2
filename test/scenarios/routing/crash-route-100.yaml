description: One of two new instances crashes and stays registered. No call returns to the old version.
target: { zone: a }
limits:
  crashes: [dnsmasq, consul]
steps:
  - backends:
      old: { version: v1, zone: a }
      new1..2: { version: v2, zone: a }
  - rollcall: route web v2=100
  - callers: { start: all }
  - await: { to: { new1: some, new2: some, old: any }, count: 10 }
  - crash: new1
  # One call may already be on the broken connection.
  - calls: { feature: crashes, to: new2, failed: 1, count: 20 }
  - calls: { feature: crashes, to: new2, count: 100, parallel: 10 }
