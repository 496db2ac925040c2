description: After a pause that outlasts its leases, a program is registered again, and learns that its lock is lost.
callers: library-http
steps:
  - backends: { web: {}, own: { registration: none } }
  - callers: { start: all }
  - driver: { op: register, args: { service: $caller, id: one, address: $address(own), port: $port(own), ttlMs: 9000 } }
  - driver: { op: lock, args: { name: $caller-job, ttlMs: 9000 } }
  - callers: { freeze: all }
  - rollcall: { callers: all, args: lock $caller-job -- true }
  - rollcall: { callers: all, args: resolve $caller, exit: 3, await: true }
  - callers: { resume: all }
  - event: { match: { event: lock-lost, name: $caller-job } }
  - rollcall: { callers: all, args: resolve $caller, output: ':$port(own)', await: true }
  # The library has not taken the lock again.
  - rollcall: { callers: all, args: lock $caller-job -- true }
  - noEvent: { match: { event: lost } }
  - calls: { to: web }
