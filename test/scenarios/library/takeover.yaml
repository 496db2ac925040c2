description: A library never takes back an id that was taken over or deregistered, even in a new session.
callers: library-http
steps:
  - backends: { own: { registration: none } }
  - callers: { start: all }
  - driver: { op: register, args: { service: $caller, id: one, address: $address(own), port: $port(own) } }
  - rollcall: { callers: all, args: 'register $caller --id one --persistent --endpoint main=http://127.0.0.1:1' }
  - event: { match: { event: lost, id: one } }
  - driver: { op: register, args: { service: $caller, id: two, address: $address(own), port: $port(own) } }
  - rollcall: { callers: all, args: deregister $caller --id two }
  - event: { match: { event: lost, id: two } }
  - driver: { op: register, args: { service: $caller, id: three, address: $address(own), port: $port(own) } }
  - members: { wipe: a }
  - members: { start: a }
  - rollcall: { callers: all, args: discover $caller, output: three, await: true }
  - holdMs: 3000
  - rollcall: { callers: all, args: history $caller, output: '\b1 change\b' }
  - driver: { op: close }
