"""The real time, also while a test of the program has frozen it: the members' leases keep running."""

import sys
import time
from collections.abc import Callable
from functools import partial

# freezegun replaces the function in every module, but not inside a wrapper.
monotonic: Callable[[], float] = partial(getattr(sys.modules.get("freezegun.api"), "real_monotonic", time.monotonic))
