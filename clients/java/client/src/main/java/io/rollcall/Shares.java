package io.rollcall;

import io.rollcall.Balancer.Node;
import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import java.util.function.DoubleSupplier;
import java.util.function.ToDoubleFunction;

/** Draws targets by weight. */
final class Shares {
  private final List<Node> nodes;

  /** The running sums of the weights, from 0. */
  private final double[] sums;

  Shares(List<Node> nodes, ToDoubleFunction<Node> weight) {
    this.nodes = nodes;
    sums = new double[nodes.size() + 1];
    for (int i = 0; i < nodes.size(); i++) {
      sums[i + 1] = sums[i] + weight.applyAsDouble(nodes.get(i));
    }
  }

  /** Has only the targets with the lowest priority number. */
  static Shares ofLowestPriority(Collection<Node> all, ToDoubleFunction<Node> weight) {
    int lowest = all.stream().mapToInt(Node::priority).min().orElse(0);
    return new Shares(all.stream().filter(node -> node.priority() == lowest).toList(), weight);
  }

  List<Node> nodes() {
    return nodes;
  }

  /** Returns null if there is no target. */
  Node draw(DoubleSupplier random) {
    return nodes.isEmpty() ? null : at(random.getAsDouble() * total());
  }

  /** Leaves out the target at this place of {@link #nodes}. Returns null if it is the only one. */
  Node drawExcept(int place, DoubleSupplier random) {
    double own = weightAt(place);
    double point = random.getAsDouble() * (total() - own);
    return nodes.size() == 1 ? null : at(point < sums[place] ? point : point + own);
  }

  /** Returns the weight at this place, divided by the mean. */
  double relative(int place) {
    return weightAt(place) * nodes.size() / total();
  }

  private Node at(double point) {
    int index = Arrays.binarySearch(sums, 0, nodes.size(), point);
    return nodes.get(index < 0 ? -index - 2 : index);
  }

  private double weightAt(int place) {
    return sums[place + 1] - sums[place];
  }

  private double total() {
    return sums[nodes.size()];
  }
}
