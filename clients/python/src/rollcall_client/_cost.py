"""The rule that passes over a slow instance. All libraries test it with test/golden/slow-instance.json."""

import math
from dataclasses import dataclass

from . import _limits as limits


@dataclass(eq=False, slots=True)
class Waiting:
    """A call that awaits its response headers."""

    number: int
    started: float


class Cost:
    """What this program expects a call to one target to cost, in seconds."""

    __slots__ = ("_begun", "_failed", "_latency", "_newest_responded", "_passes", "_sampled", "_waiting")

    def __init__(self) -> None:
        self._latency = 0.0
        self._sampled = -math.inf
        self._failed = False
        self._passes = 0
        self._begun = 0
        # Calls before this one were overtaken: they wait for something else than the instance, like a long poll.
        self._newest_responded = 0
        self._waiting: list[Waiting] = []

    def begin(self, now: float) -> Waiting:
        self._begun += 1
        call = Waiting(self._begun, now)
        self._waiting.append(call)
        del self._waiting[: -limits.WAITING_MAX]
        return call

    def end(self, call: Waiting, now: float, *, failed: bool) -> None:
        """`failed`: no response, or a status from 400. These may be fast, and prove no speed."""
        if call.number <= self._newest_responded:
            return
        sample = now - call.started
        # An average would remember a long poll for many samples, and a target that is passed over gets few.
        self._latency = max(sample, self._known_latency(now)) if failed else sample
        self._sampled, self._failed = now, failed
        if failed:
            self.forget(call)
        else:
            self._newest_responded = call.number
            if call in self._waiting:
                del self._waiting[: self._waiting.index(call) + 1]

    def forget(self, call: Waiting) -> None:
        """Ends a call without a sample."""
        if call in self._waiting:
            self._waiting.remove(call)

    def at(self, now: float, share: float) -> float:
        """`share` is relative to the mean of the targets that this one is compared with."""
        waiting = self._waiting
        age = now - waiting[0].started if len(waiting) > 1 else 0  # One call alone may be a long poll.
        return max(self._known_latency(now), age) * (1 + len(waiting) / share)

    def yields_to(self, second: Cost, now: float, share: float, second_share: float) -> bool:
        """Decides whether a call that was picked for this target goes to `second`."""
        yields = (
            self._passes < limits.PASSES_MAX
            and second._is_known(now)
            and not second._failed
            and self.at(now, share) > limits.SLOW_FACTOR * second.at(now, second_share) + limits.SLOW_MARGIN
        )
        self._passes = self._passes + 1 if yields else 0
        return yields

    def _is_known(self, now: float) -> bool:
        return now - self._sampled < limits.LATENCY_AGE_MAX

    def _known_latency(self, now: float) -> float:
        return self._latency if self._is_known(now) else 0
