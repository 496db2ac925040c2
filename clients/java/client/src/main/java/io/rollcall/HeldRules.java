package io.rollcall;

import io.rollcall.v1.CallerMode;
import io.rollcall.v1.CallerRule;
import io.rollcall.v1.FollowResponse;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;

/**
 * The rules for callers, by service, so that a further query starts with the service's rule. Only
 * the loop changes them. The returned answers have the held rule, so the cache gets it too.
 */
final class HeldRules {
  /** The revision is the highest known one of the rule's cluster, or 0. */
  private record Held(CallerRule rule, long revision) {
    boolean isOf(String cluster) {
      return cluster.equals(rule.getClusterId());
    }

    boolean isAsStrongAs(FollowResponse answer) {
      return modeOf(rule).compareTo(modeOf(ruleOf(answer))) >= 0;
    }
  }

  private final Map<CallReporter.Service, Held> rules = new ConcurrentHashMap<>();

  /** Returns null if there is none. Any thread may call it. */
  CallerRule of(CallReporter.Service service) {
    Held held = rules.get(service);
    return held == null ? null : held.rule;
  }

  /** No rule counts as open, and a mode of a later version as the strongest. */
  static CallerMode modeOf(CallerRule rule) {
    CallerMode mode = rule == null ? CallerMode.CALLER_MODE_OPEN : rule.getMode();
    return mode == CallerMode.CALLER_MODE_OPEN || mode == CallerMode.CALLER_MODE_REPORT
        ? mode
        : CallerMode.CALLER_MODE_ENFORCE;
  }

  /** Returns null if there is none. */
  static CallerRule ruleOf(FollowResponse answer) {
    return answer.hasRule() ? answer.getRule() : null;
  }

  /** Neither a member that is behind nor a cluster with a new id may weaken a rule. */
  FollowResponse answered(CallReporter.Service service, FollowResponse answer) {
    Held held = rules.get(service);
    String cluster = answer.getHeader().getClusterId();
    if (held != null
        && (held.isOf(cluster)
            ? answer.getHeader().getRevision() < held.revision && held.isAsStrongAs(answer)
            : !cluster.equals(answer.getRule().getClusterId()))) {
      return hold(service, answer, held.rule);
    }
    // From now on it follows this cluster, which may soon get a stronger rule back from a relay.
    return hold(
        service,
        answer,
        answer.hasRule() ? answer.getRule().toBuilder().setClusterId(cluster).build() : null);
  }

  /** An answer from the cache may be older than the held rule. */
  FollowResponse recalled(CallReporter.Service service, FollowResponse answer) {
    Held held = rules.get(service);
    return hold(
        service, answer, held != null && held.isAsStrongAs(answer) ? held.rule : ruleOf(answer));
  }

  /** Returns the answer with the rule of the source. */
  static FollowResponse withRuleOf(FollowResponse source, FollowResponse answer) {
    var changed = answer.toBuilder().setRuleRevision(source.getRuleRevision());
    return (source.hasRule() ? changed.setRule(source.getRule()) : changed.clearRule()).build();
  }

  /** A null rule drops the held one. */
  private FollowResponse hold(
      CallReporter.Service service, FollowResponse answer, CallerRule rule) {
    if (rule == null) {
      rules.remove(service);
      return answer;
    }
    Held former = rules.get(service);
    String cluster = rule.getClusterId();
    long known = former != null && former.isOf(cluster) ? former.revision : 0;
    var header = answer.getHeader();
    long received = cluster.equals(header.getClusterId()) ? header.getRevision() : 0;
    long cached = cluster.equals(answer.getRule().getClusterId()) ? answer.getRuleRevision() : 0;
    long revision = Math.max(known, Math.max(received, cached));
    rules.put(service, new Held(rule, revision));
    return answer.toBuilder().setRule(rule).setRuleRevision(revision).build();
  }
}
