description: Callers leave a killed member and follow later changes, without a failed call.
members: 3
steps:
  - backends: { old: {} }
  - link: { from: callers, to: [b, c], state: refused }
  - callers: { start: all }
  - await: { to: old, count: 10 }
  - link: { from: callers }
  - startCalls: {}
  - members: { kill: a }
  - backends: { new: {} }
  - await: { to: [old, new], count: 10, pauseMs: 20 }
  - deregister: old
  - await: { to: new }
  - stopCalls: { feature: loss of a member, to: { old+new: 100 } }
