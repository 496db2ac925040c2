description: Without a member or a cache, each first wait ends with an error, and the library recovers.
callers: library-http
steps:
  - backends: { web: {} }
  - link: { from: callers, state: cut }
  - callers: { start: all }
  - driver: { op: pick, args: { service: web }, error: {} }
  - driver: { op: settings, args: { prefix: shop/ }, error: {} }
  - link: { from: callers }
  - await: { to: web }
  - driver: { op: settings, args: { prefix: shop/ }, await: true }
  - link: { from: callers, state: cut }
  - driver: { op: close }
