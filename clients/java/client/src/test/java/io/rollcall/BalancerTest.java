package io.rollcall;

import static io.rollcall.ScriptedMember.target;
import static org.junit.jupiter.api.Assertions.assertEquals;

import io.rollcall.v1.Target;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class BalancerTest {
  private final AtomicLong now = new AtomicLong();
  private final Balancer balancer = new Balancer(now::get, new Random(1)::nextDouble, "here", true);

  @Test
  void givesTheCallsOfASlowTargetOnlyToItsPeers() {
    Target.Builder[] targets = {
      near(1).setShare(5_000),
      near(2),
      target(3).setShare(3_000),
      near(4).setGroup(1),
      near(5).setPriority(1)
    };
    update(targets);
    assertPercentages(Map.of(1, 50, 2, 10, 3, 30, 4, 10));
    measure(1_000, 10, 10, 10, 10);
    update(targets);
    assertPercentages(Map.of(1, 5, 2, 55, 3, 30, 4, 10));
    targets[0].setIncarnation(2);
    update(targets);
    assertPercentages(Map.of(1, 50, 2, 10, 3, 30, 4, 10));
  }

  @Test
  void drawsTheSecondByShareAmongWorkingPeers() {
    update(target(1), target(2).setShare(6_000), target(3).setShare(3_000));
    measure(10, 1_000, 10);
    assertPercentages(Map.of(1, 23, 2, 6, 3, 70));
    balancer.ended(balancer.nodes().get(2), Outcome.UNAVAILABLE, Reason.SERVER_ERROR);
    assertPercentages(Map.of(1, 91, 2, 9));
  }

  @Test
  void starvesNoTargetForPicksWithoutAnOutcome() {
    update(target(1), target(2));
    measure(10, 10);
    var first = balancer.nodes().get(0);
    IntStream.range(0, 1_000).forEach(i -> balancer.await(first));
    assertEquals(10 * 101, first.cost().at(now.get(), 1));
    assertPercentages(Map.of(1, 5, 2, 95));
    measure(10, 10);
    assertPercentages(Map.of(1, 50, 2, 50));
  }

  @Test
  void allowsOneTrialAfterAnAvoidance() {
    update(target(1), target(2));
    var first = balancer.nodes().get(0);
    balancer.ended(first, Outcome.NO_RESPONSE, Reason.TIMEOUT);
    now.addAndGet(11_000);
    balancer.started(first);
    assertPercentages(Map.of(2, 100));
    balancer.ended(first, Outcome.SUCCESS, Reason.NONE);
    assertPercentages(Map.of(1, 50, 2, 50));
  }

  private static Target.Builder near(int port) {
    var target = target(port);
    target.getEndpointBuilder().setZone("here");
    return target;
  }

  /** Makes one call of this duration to each target. */
  private void measure(long... millis) {
    for (int i = 0; i < millis.length; i++) {
      var node = balancer.nodes().get(i);
      var call = balancer.await(node);
      now.addAndGet(millis[i]);
      balancer.sample(node, call, false);
    }
  }

  private void assertPercentages(Map<Integer, Integer> expected) {
    var counts = sample();
    assertEquals(expected.keySet(), counts.keySet());
    expected.forEach((port, percent) -> assertEquals(10 * percent, counts.get(port), 40));
  }

  private void update(Target.Builder... targets) {
    balancer.update(Stream.of(targets).map(Target.Builder::build).toList());
  }

  private Map<Integer, Integer> sample() {
    return Stream.generate(() -> balancer.pick(node -> true))
        .limit(1_000)
        .collect(Collectors.toMap(node -> node.destination().port(), node -> 1, Integer::sum));
  }
}
