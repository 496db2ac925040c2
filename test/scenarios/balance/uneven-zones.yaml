description: Zones have 1, 5 and 5 instances. The policy decides how many calls the lone one gets from its zone.
target: { zone: a, passOverSlow: false }
limits:
  zones: [dns, nginx, consul]
steps:
  - backends: { a1: { zone: a }, b1..5: { zone: b }, c1..5: { zone: c } }
  - callers: { start: all }
  - await: { feature: zones, to: a1 }
  - rollcall: policy web --zones balanced
  # Its zone sends a third of all calls, so it gets 1.2 times the mean.
  - await: { feature: zones, to: { a1: 32.7, b1..5: 33.6, c1..5: 33.6 }, count: 400, parallel: 10 }
  - rollcall: policy web --zones off
  - await: { to: { a1: 9.1, b1..5: 45.5, c1..5: 45.5 }, count: 400, parallel: 10 }
  # A zone with enough instances keeps all its calls.
  - rollcall: policy web --zones balanced
  - backends: { a2..5: { zone: a } }
  - await: { feature: zones, to: a1..5 }
