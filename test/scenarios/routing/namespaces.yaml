description: Callers in staging never reach the service of the same name in another namespace.
quick: true
target: { namespace: staging }
steps:
  - backends: { production: {}, staging: { namespace: staging } }
  - callers: { start: all }
  - await: { to: { production+staging: 100 }, count: 1 }
  - calls: { feature: namespaces, to: staging }
  - deregister: staging
  - await: { feature: namespaces, failed: all, count: 3, parallel: 3 }
