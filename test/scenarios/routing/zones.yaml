description: Calls stay in the callers' zone, and leave it while it is drained.
target: { zone: a }
limits:
  zones: [dns, nginx, consul]
steps:
  - backends: { near: { zone: a }, far: { zone: b } }
  - callers: { start: all }
  - await: { feature: zones, to: near }
  - rollcall: drain web --zone a
  - await: { feature: drains, to: far }
  - rollcall: drain web --zone a --undo
  - await: { feature: zones, to: near }
