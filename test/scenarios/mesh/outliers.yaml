description: xDS callers avoid an instance that fails their calls, and use it again when it works.
callers: [envoy, proxyless]
limits:
  outlier detection: [xds-java]
steps:
  - backends: { a: {}, b: {}, broken: {} }
  - callers: { start: all }
  - await: { to: [a, b, broken], count: 10 }
  - respond: { backends: broken, calls: 500 }
  - await: { feature: outlier detection, to: [a, b], count: 60, parallel: 10 }
  - respond: { backends: broken, calls: 200 }
  - await: { to: [a, b, broken], pauseMs: 100 }
