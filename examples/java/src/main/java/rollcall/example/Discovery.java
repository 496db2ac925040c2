package rollcall.example;

import static java.util.concurrent.TimeUnit.SECONDS;

import io.grpc.Status;
import io.grpc.StatusException;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.TimeoutException;
import rollcall.v1.Instance.InstanceView;
import rollcall.v1.RegistryGrpc;
import rollcall.v1.RegistryOuterClass.DiscoverRequest;
import rollcall.v1.RegistryOuterClass.DiscoverResponse;
import rollcall.v1.RegistryOuterClass.InstanceFilter;
import rollcall.v1.RegistryOuterClass.WatchAck;
import rollcall.v1.RegistryOuterClass.WatchBatchKind;
import rollcall.v1.RegistryOuterClass.WatchCreate;
import rollcall.v1.RegistryOuterClass.WatchEvent;
import rollcall.v1.RegistryOuterClass.WatchRequest;
import rollcall.v1.RegistryOuterClass.WatchResponse;

/** Finds the instances of a service, and follows every change. */
final class Discovery {
  /** A member that works sends something every 2 s. */
  private static final long SILENCE_SECONDS = 6;

  private Discovery() {}

  static void discover(Members members, String service, InstanceFilter filter) throws InterruptedException {
    var request = DiscoverRequest.newBuilder().setService(service).setFilter(filter);
    var instances = new ArrayList<InstanceView>();
    DiscoverResponse page;
    do {
      page = members.call(Members.BRIEFLY, registry -> registry.discover(request.build()));
      instances.addAll(page.getInstancesList());
      request.setPageToken(page.getNextPageToken());
    } while (!page.getNextPageToken().isEmpty());
    for (var view : instances) Main.report("instance", Main.factsOf(view));
    Main.report("discovered", Map.of(
        "instances", instances.size(), "revision", page.getFirstRevision(), "member", page.getHeader().getMember()));
  }

  /** Prints the instances and every change, over lost members, without a gap or a repeat. */
  static void watch(Members members, String service, InstanceFilter filter) throws InterruptedException {
    var ids = new HashSet<String>();
    // Also holds the point up to which all was received: the next stream goes on there.
    // An acknowledgement promises that drained instances get no more calls.
    var callable = filter.toBuilder().setCallable(true);
    var create = WatchCreate.newBuilder()
        .setWatchId(1).setService(service).setFilter(callable).setProgressIntervalMs(2_000);
    for (int failures = 0; ; failures++) {
      var stream = RegistryGrpc.newBlockingV2Stub(members.channel()).watch();
      try {
        stream.write(WatchRequest.newBuilder().setCreate(create).build(), SILENCE_SECONDS, SECONDS);
        var events = new ArrayList<WatchEvent>();
        while (true) {
          var response = stream.read(SILENCE_SECONDS, SECONDS);
          check(response);
          if (failures > 0) System.err.println("works again");
          failures = 0;
          events.addAll(response.getEventsList());
          // A large batch comes in parts.
          if (response.getMore()) continue;
          apply(ids, response, events);
          events.clear();
          create.setResumeRevision(response.getToRevision()).setClusterId(response.getHeader().getClusterId());
          var ack = WatchAck.newBuilder().setWatchId(1).setRevision(response.getToRevision());
          stream.write(WatchRequest.newBuilder().setAck(ack).build(), SILENCE_SECONDS, SECONDS);
        }
      } catch (StatusException | TimeoutException error) {
        members.next(error, failures);
      } finally {
        stream.cancel("the watch goes on elsewhere", null);
      }
    }
  }

  /** Throws if the watch must go on elsewhere. */
  private static void check(WatchResponse response) throws StatusException {
    if (response == null) throw Status.UNAVAILABLE.withDescription("has ended the stream").asException();
    if (response.getKind() == WatchBatchKind.WATCH_BATCH_KIND_ENDED) {
      throw Status.UNAVAILABLE.withDescription(response.getErrorMessage()).asException();
    }
    if (response.getHeader().getAgeMs() > 6_000) {
      throw Status.UNAVAILABLE.withDescription("has lost the other members").asException();
    }
  }

  /** Brings the ids to what is there after a batch, and prints the changes. */
  private static void apply(Set<String> ids, WatchResponse batch, List<WatchEvent> events) {
    var kind = Main.shortName(batch.getKind());
    // Only a sign of life.
    if (kind.equals("progress")) return;
    // Both hold all that is there.
    if (kind.equals("snapshot") || kind.equals("reset")) ids.clear();
    var changes = new ArrayList<WatchEvent>();
    for (var event : events) {
      if (event.hasInstance()) ids.add(event.getInstance().getSpec().getId());
      // A batch may also remove what was never here.
      else if (!ids.remove(event.getKey().getId())) continue;
      changes.add(event);
    }
    Main.report(kind, Map.of(
        "fromRevision", batch.getFromRevision(), "toRevision", batch.getToRevision(),
        "coalesced", batch.getCoalesced(), "instances", ids.size(), "member", batch.getHeader().getMember()));
    for (var change : changes) Main.report(Main.shortName(change.getKind()), Main.factsOf(change));
  }
}
