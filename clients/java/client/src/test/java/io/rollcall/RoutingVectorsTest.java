package io.rollcall;

import static java.util.Objects.requireNonNullElse;
import static org.junit.jupiter.api.Assertions.assertAll;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assertions.fail;

import io.rollcall.v1.FailOpenMode;
import io.rollcall.v1.FollowResponse;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

class RoutingVectorsTest {
  private static final int PICKS = 10_000;

  record Listed(
      String id,
      String address,
      String cluster,
      Integer share,
      int group,
      int priority,
      long incarnation) {}

  record Drained(List<String> ids, boolean tooMany) {}

  record Step(
      String op,
      String cluster,
      List<Listed> targets,
      Drained drained,
      List<String> excluded,
      List<String> staleClusters,
      List<String> unheardClusters,
      boolean failOpenOff,
      long ms,
      List<String> to,
      List<String> ends,
      List<List<String>> retries,
      Map<String, Double> percent,
      boolean partial,
      int calls,
      int retried) {}

  record Vector(String name, String tag, List<Step> steps) {}

  private final ManualLoop loop = new ManualLoop();
  private Resolver resolver;

  static List<Vector> vectors() throws IOException {
    return Vectors.read(Vector[].class, "kept-targets", "avoidance", "retries");
  }

  @AfterEach
  void stop() {
    loop.close();
  }

  @ParameterizedTest
  @MethodSource("vectors")
  void followsTheSharedVectors(Vector vector) {
    // A retry is a single draw, which a wrong rule may pass by chance.
    int runs = vector.steps.stream().anyMatch(step -> step.retries != null) ? 20 : 1;
    for (int run = 0; run < runs; run++) {
      start(vector.tag == null ? Query.of("web") : Query.of("web").tags(vector.tag));
      for (Step step : vector.steps) {
        assertAll(vector.name + ", step " + vector.steps.indexOf(step), () -> run(step));
      }
    }
  }

  private void start(Query query) {
    var cache = new Cache(loop, "", List.of());
    var identity = new Identity(loop, "", "", "");
    var context =
        new Context(loop, null, cache, identity, new HeldRules(), "default", "", "", 0, false);
    var reporter = new CallReporter(context, "");
    resolver = new Resolver(context, new Resolvers(context, reporter), null, reporter, query);
  }

  private void run(Step step) {
    switch (step.op) {
      case "answer" ->
          CompletableFuture.runAsync(() -> resolver.answered(answerOf(step)), loop).join();
      case "wait" -> loop.advance(step.ms);
      case "calls" -> calls(step);
      case "shares" -> shares(step);
      case "budget" ->
          assertEquals(
              step.retried, picks(step.calls).filter(pick -> pick.retry().isPresent()).count());
      default -> fail("unknown op " + step.op);
    }
  }

  private static FollowResponse answerOf(Step step) {
    var answer =
        FollowResponse.newBuilder()
            .setHeader(ScriptedMember.header(step.cluster, 1))
            .setFailOpen(
                step.failOpenOff
                    ? FailOpenMode.FAIL_OPEN_MODE_OFF
                    : FailOpenMode.FAIL_OPEN_MODE_CHECKS)
            .addAllExcluded(requireNonNullElse(step.excluded, List.of()))
            .addAllStaleClusters(requireNonNullElse(step.staleClusters, List.of()))
            .addAllUnheardClusters(requireNonNullElse(step.unheardClusters, List.of()))
            .setWarmUpMs(1);
    if (step.drained != null) {
      answer
          .getDrainedBuilder()
          .addAllIds(requireNonNullElse(step.drained.ids, List.of()))
          .setTooMany(step.drained.tooMany);
    }
    for (Listed each : step.targets) {
      answer
          .addTargetsBuilder()
          .setShare(requireNonNullElse(each.share, 10_000))
          .setGroup(each.group)
          .setPriority(each.priority)
          .setIncarnation(each.incarnation)
          .getEndpointBuilder()
          .setId(each.id)
          .setAddress(requireNonNullElse(each.address, each.id))
          .setPort(80)
          .setCluster(requireNonNullElse(each.cluster, ""));
    }
    return answer.build();
  }

  private void calls(Step step) {
    List<Pick> picked = step.to.stream().map(this::pickAt).toList();
    for (int i = 0; i < picked.size(); i++) {
      end(picked.get(i), step.ends.get(Math.min(i, step.ends.size() - 1)));
    }
    Optional<Pick> last = Optional.of(picked.getLast());
    for (List<String> allowed : requireNonNullElse(step.retries, List.<List<String>>of())) {
      last = last.flatMap(Pick::retry);
      var address = last.map(RoutingVectorsTest::addressOf);
      assertTrue(address.map(allowed::contains).orElse(allowed.isEmpty()), "retried at " + address);
      last.ifPresent(pick -> end(pick, step.ends.getLast()));
    }
  }

  private void end(Pick pick, String how) {
    switch (how) {
      case "success" -> pick.done(Outcome.SUCCESS);
      case "error" -> pick.done(Outcome.ERROR);
      case "abandoned" -> pick.done(Outcome.ABANDONED);
      case "unavailable" -> pick.done(Outcome.UNAVAILABLE);
      case "timeout" -> pick.done(Outcome.NO_RESPONSE, Reason.TIMEOUT);
      case "no_connection" -> pick.done(Outcome.NO_RESPONSE, Reason.NO_CONNECTION);
      case "tls" -> pick.done(Outcome.NO_RESPONSE, Reason.TLS);
      default -> fail("unknown end " + how);
    }
    // Kept targets change on the loop.
    loop.advance(0);
  }

  private void shares(Step step) {
    if (step.percent.isEmpty()) {
      ClientFixture.assertReason("NOT_CALLABLE", () -> resolver.pick(null));
      return;
    }
    Map<String, Integer> counts =
        draws()
            .collect(
                Collectors.toMap(
                    node -> node.target().getEndpoint().getAddress(), node -> 1, Integer::sum));
    if (!step.partial) {
      assertEquals(step.percent.keySet(), counts.keySet());
    }
    step.percent.forEach(
        (address, percent) ->
            assertEquals(percent, 100.0 * counts.getOrDefault(address, 0) / PICKS, 3.5, address));
  }

  private Pick pickAt(String address) {
    var node =
        draws()
            .filter(each -> each.target().getEndpoint().getAddress().equals(address))
            .findFirst();
    return new Pick(resolver, node.orElseThrow(), null, null);
  }

  /** Each earns its part of a retry, but starts no call, which could be a trial. */
  private Stream<Balancer.Node> draws() {
    var balancer = resolver.balancer();
    return Stream.generate(
            () -> {
              balancer.countCall();
              return balancer.pick(node -> true);
            })
        .limit(PICKS);
  }

  private Stream<Pick> picks(int count) {
    return Stream.generate(() -> resolver.pick(null)).limit(count);
  }

  private static String addressOf(Pick pick) {
    return pick.destination().address();
  }
}
