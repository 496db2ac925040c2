"""Limits and timeouts. Times are in seconds."""

# Members
BACKOFF_MIN = 0.05
BACKOFF_MAX = 2.0
RESPONSE_TIMEOUT = 3.0
REPEAT_WRITE_MAX = 45.0  # Members remember a request id for 60 s.
REJECTED_RETRY = 5.0
STREAMS_PER_CONNECTION = 100  # Members accept 128.
PREFERRED_PROBE = 30.0
CLOSE_TIMEOUT = 3.0
TTL_MIN = 1.0
TTL_MAX = 86_400.0
RENEW_RETRY = 0.25
LOCK_WAIT_MAX = 604_800.0

# Processes and servers
THREAD_CHECK = 1.0
GREENLET_POLL = 0.005
RESUME_WAIT = 0.5  # A forked child waits this long for current data, and then uses its parent's.
LISTEN_WARNING = 30.0
HANDLER_CHECK = 1.0
WORKER_POLL = 0.2
WORKER_FILE_TOUCH = 3_600.0
STOP_GRACE = 1.0  # For the confirmation of a retirement, after its wait for callers.

# Routing answers and settings
FOLLOW_SILENCE = 6.0
FOLLOW_MOVE_AFTER = 0.25
FOLLOWS_MAX = 500
SETTINGS_SILENCE = 15.0
WATCH_SILENCE = 15.0
STALE_AFTER = 2.0
CACHE_AFTER = 3.0
SHORT_TIMEOUT = 4.0  # A client timeout below this shortens the two delays above.
CACHE_WRITE_INTERVAL = 1.0
CACHE_PAUSE_PER_TARGET = 1 / 500  # Between the writes of one answer, so that a large service costs no more.
CACHE_FILES_MAX = 1_000
FAILING_KEPT_SHARE = 0.1
KEEP_TARGETS = 600.0

# Calls
ATTEMPTS_MAX = 3
IDENTITY_CHECK = 1.0
POOL_SIZE = 100
CONNECT_TIMEOUT = 1.0
CALLS_PER_RETRY = 5
RETRIES_AT_START = 10
RETRIES_SAVED_MAX = 100
ERRORS_MAX = 5
UNCONNECTED_MAX = 10  # So many targets, with no success between them, make a larger group unreachable.
CANCELLED_MAX = 1.0  # A call that is cancelled later counts as an error, like a timeout.
PAUSE_MIN = 0.05  # Shorter pauses in a response body are not reported.
PAUSES_MAX = 10_000  # Of one query in a report.
OPEN_BODIES_MAX = 10_000  # Of one query. Bounds the memory for bodies that a program never closes.
AVOID_MIN = 1.0
AVOID_MAX = 30.0
SLOW_START = 10.0
SLOW_START_SHARE = 0.1
ZONE_HEADROOM = 1.4  # Calls spill into other zones beyond this multiple of the usual load.

# Slow instances
SLOW_FACTOR = 3
SLOW_MARGIN = 0.02
LATENCY_AGE_MAX = 30.0
PASSES_MAX = 9  # The next call shows whether the target has recovered.
WAITING_MAX = 100  # A program may never report the outcome of a pick.

# Call reports
FIRST_REPORT = 1.0
REPORT_INTERVAL_MIN = 5.0
REPORT_INTERVAL_MAX = 300.0
LAST_REPORT_TIMEOUT = 0.9  # Keeps the delay of a close below 1 s.
VERSIONS_MAX = 16
DIGESTS_MAX = 1_000
REPORTED_INSTANCES_MAX = 1_000
COUNTED_INSTANCES_MAX = 2_000  # For each query. More than a report has, so that they are rarely sorted.
