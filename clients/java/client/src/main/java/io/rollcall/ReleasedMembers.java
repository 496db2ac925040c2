package io.rollcall;

import io.rollcall.v1.FollowResponse;
import java.util.Set;
import java.util.stream.Collectors;

/** The only class that reads a member's text. It serves members up to version 0.2.0. */
final class ReleasedMembers {
  private ReleasedMembers() {}

  /** Members without the field name some instances as "ID: drained" or "ID: draining". */
  static Set<String> drainedIds(FollowResponse answer) {
    if (answer.hasDrained()) {
      return Set.copyOf(answer.getDrained().getIdsList());
    }
    return answer.getExcludedList().stream()
        .filter(line -> line.contains(": drain"))
        .map(line -> line.substring(0, line.indexOf(": ")))
        .collect(Collectors.toSet());
  }
}
