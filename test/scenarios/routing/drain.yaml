description: No call arrives after an acknowledged drain, even at the last instance.
quick: true
limits:
  drain --wait: [haproxy, consul]
steps:
  - backends: { w1..2: {} }
  - callers: { start: all }
  - await: { to: w1..2, count: 10 }
  # The command is now faster than the callers, unless it waits for them.
  - link: { from: callers, roundTripMs: 600 }
  - rollcall: drain web --id w1 --wait 60s
  - calls: { feature: drain --wait, to: w2 }
  - await: { feature: drains, to: w2 }
  - link: { from: callers }
  - rollcall: drain web --all --wait 60s
  - calls: { feature: drain --wait, failed: all, count: 3, parallel: 3 }
  - await: { feature: drains, failed: all, count: 3, parallel: 3 }
  - rollcall: drain web --all --undo
  - await: { feature: drains, to: w2 }
