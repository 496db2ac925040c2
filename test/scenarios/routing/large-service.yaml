description: A service of 5,000 instances (about 3 MB) arrives over a link with a round trip of 80 ms.
isolated: true
alone: true
# With a zone, xDS callers need not connect to every instance.
target: { zone: a }
steps:
  - backends:
      far:
        zone: b
        copies: 4998
        metadata:
          image: &text containers.example.com/shop/web@sha256:9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08
          previous-image: *text
          init-image: *text
          sidecar-image: *text
      near: { zone: a }
  - link: { from: callers, roundTripMs: 80 }
  - rollcall: { args: discover web, via: callers, output: '(?:^.*\bfar\b.*\n){4999}.*\bnear\b' }
  - callers: { start: all }
  - await: { feature: large services, to: { near+far: 100 } }
  - rollcall: drain web --zone b
  - await: { feature: large services, to: near }
