description: The only instance in the callers' zone is new. Most calls leave the zone until it has warmed up.
target: { zone: a, passOverSlow: false }
limits:
  zones: [dns, nginx, consul]
steps:
  - backends: { far1..2: { zone: b } }
  - rollcall: policy web --warm-up 1h
  - callers: { start: all }
  - await: { to: far1..2, count: 10 }
  - backends: { near: { zone: a } }
  # With equally many calls from both zones, it then gets a tenth of what zone b gets.
  - await: { feature: zones, to: { far1..2: 81.8, near: 18.2 }, count: 400, parallel: 10 }
  - rollcall: policy web --warm-up 10s
  - await: { feature: zones, to: near }
