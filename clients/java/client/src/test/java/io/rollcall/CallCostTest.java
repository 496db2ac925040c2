package io.rollcall;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.fail;

import java.io.IOException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

class CallCostTest {
  record Step(
      String op,
      long at,
      String target,
      String call,
      int status,
      double share,
      double cost,
      String first,
      double firstShare,
      String second,
      double secondShare,
      int times,
      String takes) {}

  record Vector(String name, List<Step> steps) {
    @Override
    public String toString() {
      return name;
    }
  }

  private final Map<String, CallCost> costs =
      Map.of("a", new CallCost(), "b", new CallCost(), "c", new CallCost());
  private final Map<String, CallCost> owners = new HashMap<>();
  private final Map<String, CallCost.Call> calls = new HashMap<>();

  static List<Vector> vectors() throws IOException {
    return Vectors.read(Vector[].class, "slow-instance");
  }

  @ParameterizedTest
  @MethodSource("vectors")
  void followsTheSharedVector(Vector vector) {
    for (Step step : vector.steps) {
      switch (step.op) {
        case "begin" -> {
          owners.put(step.call, costs.get(step.target));
          calls.put(step.call, costs.get(step.target).begin(step.at));
        }
        case "end" -> {
          boolean failed = step.status == 0 || step.status >= 400;
          owners.get(step.call).end(calls.get(step.call), step.at, failed);
        }
        case "cost" ->
            assertEquals(
                step.cost, costs.get(step.target).at(step.at, step.share), 0.001, step::toString);
        case "pick" -> {
          for (int i = 0; i < step.times; i++) {
            boolean yields =
                costs
                    .get(step.first)
                    .yieldsTo(costs.get(step.second), step.at, step.firstShare, step.secondShare);
            assertEquals(step.takes, yields ? step.second : step.first, step::toString);
          }
        }
        default -> fail("unknown op in " + step);
      }
    }
  }
}
