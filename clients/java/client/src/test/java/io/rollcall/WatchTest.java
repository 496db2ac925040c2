package io.rollcall;

import static io.rollcall.ScriptedMember.answer;
import static io.rollcall.ScriptedMember.eventually;
import static io.rollcall.ScriptedMember.target;
import static org.junit.jupiter.api.Assertions.assertEquals;

import io.rollcall.v1.TrafficGrpc;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.Test;

class WatchTest extends ClientFixture {
  @Test
  void passesEachChangedListUntilItIsClosed() {
    List<Integer> sizes = new CopyOnWriteArrayList<>();
    Query query = WEB.metadata("role", "primary");
    Watch watch = client.watch(query, list -> sizes.add(list.size()));
    var stream = member.next(TrafficGrpc.getFollowMethod());
    var request = stream.take();
    assertEquals("role", request.getOpen().getQuery().getFilter().getMetadata(0).getKey());
    long id = request.getFollowId();
    stream.send(answer(id, "a", 1, target(81)).build());
    eventually(() -> sizes.contains(1));
    stream.send(answer(id, "a", 2, target(81)).build());
    stream.send(answer(id, "a", 3, target(81), target(82)).build());
    eventually(() -> sizes.contains(2));
    watch.close();
    stream.send(answer(id, "a", 4).build());
    eventually(() -> client.destinations(query).isEmpty());
    assertEquals(List.of(1, 2), sizes);
  }
}
