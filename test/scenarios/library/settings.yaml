description: Settings follow a release, start from the cache without secrets, and follow a new cluster once it has some.
callers: library-http
steps:
  - rollcall: config set shop/color red
  - rollcall: config set shop/password hidden --secret
  - callers: { start: all }
  - driver: { op: settings, args: { prefix: shop/ }, result: { values: { color: red, password: hidden } } }
  - rollcall: config release shop/color green --share 100
  - event: { match: { event: settings, values: { color: green, color/.next: null } } }
  - rollcall: config abort shop/color
  - driver: { op: settings, args: { prefix: shop/ }, result: { values: { color: red } }, await: true }
  - members: { wipe: a }
  - driver: { op: close }
  - callers: { restart: all }
  - driver: { op: settings, args: { prefix: shop/ }, result: { values: { color: red, password: null } } }
  - members: { start: a }
  - driver: { op: close }
  - callers: { restart: all }
  - driver: { op: settings, args: { prefix: shop/ }, result: { values: { color: red } } }
  - rollcall: config set shop/size large
  - event: { match: { event: settings, values: { size: large, color: null } } }
