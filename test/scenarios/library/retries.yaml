description: A library retries a GET and an unsent POST, never repeats a sent POST, and reports to the map.
callers: library-http
steps:
  - backends: { w1..4: {} }
  - callers: { start: all }
  - await: { to: w1..4 }
  - crash: w4
  - calls: { to: w1..3, timeoutMs: 20000 }
  - callers: { restart: all }
  - calls: { method: POST, to: w1..3, attempts: 1, timeoutMs: 20000 }
  - deregister: w4
  - respond: { backends: w3, calls: 503 }
  - calls: { to: { w1..2: some, w3: any }, attempts: 2 }
  - respond: { backends: w1..3, calls: 503 }
  - calls: { method: POST, to: { w1..3: any }, failed: all, attempts: 1 }
  - respond: { backends: w1..3, calls: reset }
  - calls: { method: POST, to: { w1..3: any }, failed: all, attempts: 1 }
  - respond: { backends: w1..3, calls: 200 }
  - startCalls: { pauseMs: 200 }
  - rollcall: { callers: all, args: map web, output: '\b$caller .*\d ?ms', await: true }
  - stopCalls: { to: { w1..3: 100 } }
