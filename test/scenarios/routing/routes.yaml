description: A canary in another zone gets 0, 1, 10 and 100 % of the calls.
quick: true
target: { zone: a }
limits:
  routes: [dnsmasq, consul]
steps:
  - backends:
      old-a: { version: v1, zone: a }
      old-b: { version: v1, zone: b }
      canary: { version: v2, zone: b }
  - rollcall: route web v2=0
  - callers: { start: all }
  - await: { feature: route of 0, to: { old-a+old-b: 100 } }
  - calls: { feature: route of 0, to: { old-a+old-b: 100 }, count: 100, parallel: 10 }
  - rollcall: route web v2=1
  - await: { feature: routes, to: { old-a+old-b: 99, canary: 1 }, count: 300, parallel: 10 }
  - rollcall: route web v2=100
  - await: { feature: route of 0, to: canary }
  - rollcall: route web v2=10
  - await: { feature: routes, to: { old-a+old-b: 90, canary: 10 }, count: 400, parallel: 10 }
