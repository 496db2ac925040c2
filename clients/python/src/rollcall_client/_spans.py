"""The spans of attempts, made with the program's OpenTelemetry. The library never imports it first."""

import sys
from functools import cache
from typing import Any

from ._balancer import Outcome, Target


class AttemptSpan:
    """Each attempt has its own span, since concurrent calls may share the current one."""

    def __init__(self, trace: Any, span: Any) -> None:
        self._trace = trace
        self._span = span
        self._scope: Any = None

    def enter(self) -> None:
        """Makes it the parent of the spans of an instrumented client, until `leave`."""
        self._scope = self._trace.use_span(self._span)
        self._scope.__enter__()

    def leave(self) -> None:
        self._scope.__exit__(None, None, None)

    def end(self, outcome: Outcome) -> None:
        if outcome is Outcome.SUCCESS:
            self._span.end()
        else:
            self.fail(outcome.name)

    def fail(self, error_type: str) -> None:
        self._span.set_attribute("error.type", error_type)
        self._span.set_status(self._trace.Status(self._trace.StatusCode.ERROR))
        self._span.end()


def start_span(namespace: str, service: str, target: Target | None) -> AttemptSpan | None:
    """Returns None outside of a recorded trace."""
    trace: Any = sys.modules.get("opentelemetry.trace")
    # Another thread may still be importing the module.
    if not hasattr(trace, "get_current_span"):
        return None
    parent = trace.get_current_span()
    # A parent that has ended, or is in another process, does not record.
    if not parent.is_recording() and not parent.get_span_context().trace_flags.sampled:
        return None
    attributes = {
        "rollcall.namespace": namespace,
        "rollcall.service": service,
        "rollcall.instance.id": target and target.id,
        "rollcall.instance.version": target and target.version,
        "rollcall.instance.zone": target and target.zone,
    }
    span = _tracer(trace).start_span(service, attributes={key: value for key, value in attributes.items() if value})
    # Without a global provider, the result is a placeholder or the current span itself.
    return AttemptSpan(trace, span) if span.is_recording() and span is not parent else None


@cache
def _tracer(trace: Any) -> Any:
    return trace.get_tracer("rollcall")
