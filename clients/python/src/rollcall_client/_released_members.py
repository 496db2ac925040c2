"""The only module that reads a member's text. It serves members up to version 0.2.0."""

from . import _wire as wire


def drained_ids(answer: wire.FollowResponse) -> set[str]:
    """Members that lack the field `drained` name some instances as "ID: drained" or "ID: draining"."""
    if answer.HasField("drained"):
        return set(answer.drained.ids)
    return {line.partition(": ")[0] for line in answer.excluded if ": drain" in line}
