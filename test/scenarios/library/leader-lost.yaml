description: Registrations, locks and settings outlast a killed leader and a frozen member.
members: 3
callers: library-http
steps:
  - backends: { own: { registration: none } }
  - link: { from: callers, to: [follower-1, follower-2], state: refused }
  - callers: { start: all }
  - driver: { op: register, args: { service: $caller, id: one, address: $address(own), port: $port(own), ttlMs: 30000 } }
  - driver: { op: lock, args: { name: $caller-job, ttlMs: 45000 } }
  - driver: { op: settings, args: { prefix: shop/ } }
  - link: { from: callers, to: follower-1 }
  - members: { kill: leader }
  - rollcall: config set shop/color red
  - event: { match: { event: settings, values: { color: red } } }
  - members: { start: leader }
  - link: { from: callers }
  - members: { freeze: follower-1 }
  - rollcall: { args: config set shop/color blue, await: true }
  - event: { match: { event: settings, values: { color: blue } } }
  - holdMs: 35000
  - members: { resume: follower-1 }
  - rollcall: { callers: all, args: history $caller, output: '\b1 change\b' }
  - rollcall: { callers: all, args: locks, output: $caller-job }
  - noEvent: { match: { event: lock-lost } }
  - driver: { op: close }
  - rollcall: { callers: all, args: resolve $caller, exit: 3 }
