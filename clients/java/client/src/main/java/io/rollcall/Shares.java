package io.rollcall;

import io.rollcall.Balancer.Node;
import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import java.util.function.DoubleSupplier;

/** Draws by share among the targets with the lowest priority number. */
final class Shares {
  private final List<Node> nodes;

  /** The running sums of the shares, from 0. */
  private final long[] sums;

  Shares(Collection<Node> all) {
    int lowest = all.stream().mapToInt(node -> node.target().getPriority()).min().orElse(0);
    nodes = all.stream().filter(node -> node.target().getPriority() == lowest).toList();
    sums = new long[nodes.size() + 1];
    for (int i = 0; i < nodes.size(); i++) {
      sums[i + 1] = sums[i] + shareOf(nodes.get(i));
    }
  }

  List<Node> nodes() {
    return nodes;
  }

  /** Returns null if there is no target. */
  Node draw(DoubleSupplier random) {
    return nodes.isEmpty() ? null : at((long) (random.getAsDouble() * total()));
  }

  /** Leaves out the target at this place of {@link #nodes}. Returns null if it is the only one. */
  Node drawExcept(int place, DoubleSupplier random) {
    long own = shareOf(nodes.get(place));
    long point = (long) (random.getAsDouble() * (total() - own));
    return nodes.size() == 1 ? null : at(point < sums[place] ? point : point + own);
  }

  /** Returns the share of a target, divided by the mean. */
  double relative(Node node) {
    return (double) shareOf(node) * nodes.size() / total();
  }

  private Node at(long point) {
    int index = Arrays.binarySearch(sums, point);
    return nodes.get(index < 0 ? -index - 2 : index);
  }

  private long total() {
    return sums[nodes.size()];
  }

  private static long shareOf(Node node) {
    return Math.max(1, node.target().getShare());
  }
}
