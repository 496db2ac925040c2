package io.rollcall;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.rollcall.v1.CallerMode;
import io.rollcall.v1.FollowResponse;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

class HeldRulesTest {
  private static final Map<String, Integer> MODES =
      Map.of(
          "open", CallerMode.CALLER_MODE_OPEN_VALUE,
          "report", CallerMode.CALLER_MODE_REPORT_VALUE,
          "enforce", CallerMode.CALLER_MODE_ENFORCE_VALUE,
          "unknown", 99);

  record Rule(String mode, String cluster) {}

  record Response(String cluster, long revision, Rule rule) {
    FollowResponse answer() {
      var answer = FollowResponse.newBuilder().setHeader(ScriptedMember.header(cluster, revision));
      if (rule != null) {
        answer.getRuleBuilder().setModeValue(MODES.get(rule.mode)).setClusterId(rule.cluster);
      }
      return answer.build();
    }
  }

  record Step(Response cached, boolean restart, Response response, String holds) {}

  record Vector(String name, List<Step> steps) {}

  static List<Vector> vectors() throws IOException {
    return Vectors.read(Vector[].class, "held-rules");
  }

  @ParameterizedTest
  @MethodSource("vectors")
  void followsTheSharedVectors(Vector vector) {
    var rules = new HeldRules();
    var service = new CallReporter.Service("default", "web");
    FollowResponse saved = null;
    for (Step step : vector.steps) {
      if (step.restart) {
        rules = new HeldRules();
        rules.recalled(service, saved);
      }
      if (step.cached != null) {
        rules.recalled(service, step.cached.answer());
      }
      saved = rules.answered(service, step.response.answer());
      var held = HeldRules.ruleOf(saved);
      assertEquals(
          MODES.get(step.holds), HeldRules.modeOf(held).getNumber(), vector.name + ": " + step);
    }
  }
}
