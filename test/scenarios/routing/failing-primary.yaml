description: While the primary fails its check, callers of that tag reach neither it nor the replica.
quick: true
target: { service: pg, tag: primary }
steps:
  - backends:
      primary: { service: pg, tags: [primary], check: true, checkMs: 4000 }
      replica: { service: pg, tags: [replica], check: true, checkMs: 4000 }
  - callers: { start: all }
  - await: { feature: tags, to: primary }
  - respond: { backends: primary, checks: 503 }
  - await: { feature: health checks, failed: all, count: 3, parallel: 3 }
  - respond: { backends: primary, checks: 200 }
  - await: { feature: health checks, to: primary }
