package io.rollcall;

import io.rollcall.v1.FailOpenMode;
import io.rollcall.v1.FollowResponse;
import io.rollcall.v1.Target;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Future;

/**
 * Keeps the targets that a new cluster does not know: a restored or empty cluster knows less than
 * its callers. Each keeps its share, and the new answer divides the rest. Confined to the loop.
 */
final class KeptTargets {
  private static final long KEEP_MS = 600_000;
  private static final int LAST_RESORT = 2;

  /** No check or drain reaches kept targets. While all fail, a few calls test for a recovery. */
  private static final int FAILING_SHARE_DIVISOR = 10;

  private final Loop loop;
  private final Runnable onExpiry;

  /**
   * A tag or metadata may name a role, such as primary, that two instances must not have at once.
   */
  private final boolean selectsRole;

  private final Map<String, Target> kept = new LinkedHashMap<>();
  private final Set<String> failing = new HashSet<>();
  private FollowResponse last;
  private long total;
  private Future<?> expiry;

  KeptTargets(Loop loop, boolean selectsRole, Runnable onExpiry) {
    this.loop = loop;
    this.selectsRole = selectsRole;
    this.onExpiry = onExpiry;
  }

  /** Kept targets have groups of their own, with negative numbers. */
  static boolean isKept(Target target) {
    return target.getGroup() < 0;
  }

  boolean isEmpty() {
    return kept.isEmpty();
  }

  void update(FollowResponse answer) {
    if (last != null
        && failsOpen(last)
        && !last.getHeader().getClusterId().equals(answer.getHeader().getClusterId())) {
      failing.clear();
      keep(targets());
    }
    last = answer;
    if (!failsOpen(answer)
        || answer.getDrained().getTooMany()
        || selectsRole && answer.getTargetsCount() > 0) {
      kept.clear();
    }
    if (!kept.isEmpty()) {
      answer.getTargetsList().forEach(target -> drop(Destination.of(target).authority()));
      Set<String> drained = ReleasedMembers.drainedIds(answer);
      kept.values().removeIf(target -> drained.contains(target.getEndpoint().getId()));
    }
  }

  /** Returns whether the shares may have changed. */
  boolean setFailing(String authority, boolean isFailing) {
    return kept.containsKey(authority)
        && (isFailing ? failing.add(authority) : failing.remove(authority));
  }

  boolean drop(String authority) {
    return kept.remove(authority) != null;
  }

  /** The targets of the last answer, and the kept ones. */
  List<Target> targets() {
    if (kept.isEmpty()) {
      return last.getTargetsList();
    }
    List<Target> all = new ArrayList<>(kept.values());
    if (kept.keySet().stream().noneMatch(this::works)) {
      all.replaceAll(KeptTargets::lowered);
    }
    long rest = total - calledShare(all);
    long fresh = Math.max(1, calledShare(last.getTargetsList()));
    for (Target target : last.getTargetsList()) {
      var scaled = target.toBuilder();
      if (rest <= 0) {
        scaled.setPriority(Math.max(LAST_RESORT, target.getPriority()));
      } else if (target.getPriority() == 0) {
        scaled.setShare((int) (target.getShare() * rest / fresh));
      }
      all.add(scaled.build());
    }
    return all;
  }

  private void keep(List<Target> targets) {
    // A second new cluster does not extend the time.
    if (kept.isEmpty()) {
      if (expiry != null) {
        expiry.cancel(false);
      }
      expiry =
          loop.after(
              KEEP_MS,
              () -> {
                kept.clear();
                onExpiry.run();
              });
    }
    total = calledShare(targets);
    int lowest = kept.values().stream().mapToInt(Target::getGroup).min().orElse(0);
    for (Target target : targets) {
      kept.putIfAbsent(
          Destination.of(target).authority(),
          target.toBuilder().setGroup(lowest - 1 - target.getGroup()).build());
    }
  }

  private boolean works(String authority) {
    return kept.get(authority).getPriority() == 0 && !failing.contains(authority);
  }

  private static Target lowered(Target target) {
    int share = Math.max(1, target.getShare() / FAILING_SHARE_DIVISOR);
    return target.toBuilder().setShare(share).build();
  }

  private static boolean failsOpen(FollowResponse answer) {
    return answer.getFailOpen() != FailOpenMode.FAIL_OPEN_MODE_OFF;
  }

  private static long calledShare(Collection<Target> targets) {
    return targets.stream()
        .filter(target -> target.getPriority() == 0)
        .mapToLong(Target::getShare)
        .sum();
  }
}
