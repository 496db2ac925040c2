description: An instance with a host name gets calls, alone and beside a canary with an IP address.
quick: true
limits:
  routes: [dnsmasq, consul]
steps:
  - backends: { named: { hostName: true, version: v1 } }
  - callers: { start: all }
  - await: { feature: host names, to: named, count: 10 }
  - rollcall: route web v2=10
  - backends: { canary: { version: v2 } }
  - await: { feature: host names, to: [named, canary], count: 10, pauseMs: 20 }
  - await: { feature: routes, to: { named: 90, canary: 10 }, count: 150, parallel: 10 }
