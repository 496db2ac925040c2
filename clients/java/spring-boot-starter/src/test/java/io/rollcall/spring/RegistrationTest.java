package io.rollcall.spring;

import static io.rollcall.ScriptedMember.apply;
import static io.rollcall.ScriptedMember.background;
import static io.rollcall.ScriptedMember.eventually;
import static io.rollcall.ScriptedMember.incarnation;
import static io.rollcall.ScriptedMember.opened;
import static io.rollcall.ScriptedMember.result;
import static io.rollcall.ScriptedMember.target;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.rpc.Code;
import com.google.rpc.Status;
import io.rollcall.Query;
import io.rollcall.RollcallException;
import io.rollcall.ScriptedCall;
import io.rollcall.ScriptedMember;
import io.rollcall.v1.InstanceStatus;
import io.rollcall.v1.ListServicesResponse;
import io.rollcall.v1.RegistryGrpc;
import io.rollcall.v1.ServiceSummary;
import io.rollcall.v1.SessionRequest;
import io.rollcall.v1.SessionResponse;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.Test;
import org.springframework.boot.ApplicationRunner;
import org.springframework.boot.availability.AvailabilityChangeEvent;
import org.springframework.boot.availability.ReadinessState;
import org.springframework.cloud.client.discovery.DiscoveryClient;
import org.springframework.context.support.GenericApplicationContext;

class RegistrationTest extends StarterFixture {
  @Test
  void registersNothingInATest() {
    context =
        withScriptedClient(
            "local.server.port=8080",
            "org.springframework.boot.test.context.SpringBootTestContextBootstrapper=true");
    assertTrue(context.getBean(RollcallRegistration.class).active().isEmpty());
  }

  @Test
  void keepsItsWatchesAtTheLimit() {
    try (var client = ScriptedMember.scriptedClient(address);
        var catalog = new Catalog(client, event -> {})) {
      for (int i = 0; i <= 500; i++) {
        catalog.watch(Query.of("web" + i));
      }
      assertTrue(catalog.isWatching(Query.of("web0")));
      assertFalse(catalog.isWatching(Query.of("web500")));
    }
  }

  @Test
  void reportsARejectedListOfServices() {
    try (var client = ScriptedMember.scriptedClient(address);
        var catalog = new Catalog(client, event -> {})) {
      catalog.lastServices();
      var denied = Status.newBuilder().setCode(Code.PERMISSION_DENIED_VALUE);
      member.next(RegistryGrpc.getListServicesMethod()).fail(denied.build());
      assertThrows(
          RollcallException.class,
          new RollcallDiscoveryClient(client, Query::of, catalog)::getServices);
    }
  }

  @Test
  void registersChangesItsStatusAndRetires() {
    var runner = new CompletableFuture<Void>();
    var started =
        background(
            () ->
                scripted(
                        "local.server.port=8080",
                        "local.management.port=8082",
                        "rollcall.instance.health-path=/actuator/health",
                        "server.address=0.0.0.0",
                        "rollcall.instance.tags=a,b")
                    .initializers(
                        (GenericApplicationContext beans) ->
                            beans.registerBean(
                                ApplicationRunner.class, () -> arguments -> result(runner)))
                    .run());
    var stream = member.next(RegistryGrpc.getSessionMethod());
    stream.send(opened(7));
    var spec = apply(stream, incarnation(5)).getRegister().getInstance();
    assertEquals(
        List.of("front", "", 8080, List.of("a", "b")),
        List.of(
            spec.getService(),
            spec.getEndpoints(0).getAddress(),
            spec.getEndpoints(0).getPort(),
            spec.getTagsList()));
    assertEquals(8082, spec.getCheck().getPort());
    assertEquals("8082", spec.getMetadataOrThrow("management.port"));
    assertEquals(InstanceStatus.INSTANCE_STATUS_DOWN, spec.getStatus());
    runner.complete(null);
    context = result(started);
    assertEquals(InstanceStatus.INSTANCE_STATUS_UP, nextStatus(stream));
    AvailabilityChangeEvent.publish(context, ReadinessState.REFUSING_TRAFFIC);
    assertEquals(InstanceStatus.INSTANCE_STATUS_DOWN, nextStatus(stream));
    AvailabilityChangeEvent.publish(context, ReadinessState.ACCEPTING_TRAFFIC);
    assertEquals(InstanceStatus.INSTANCE_STATUS_UP, nextStatus(stream));
    context
        .getBean(RollcallServiceRegistry.class)
        .setStatus(context.getBean(RollcallRegistration.class), "OUT_OF_SERVICE");
    assertEquals(InstanceStatus.INSTANCE_STATUS_DOWN, nextStatus(stream));
    var stopped = CompletableFuture.runAsync(context::stop);
    assertTrue(apply(stream, incarnation(0)).hasRetire());
    result(stopped);
  }

  @Test
  void registersNothingUnderRollcallRunButDiscovers() {
    context = withScriptedClient("local.server.port=8080", "ROLLCALL_RUN=1");
    assertTrue(context.getBean(RollcallRegistration.class).active().isEmpty());
    var instances = background(() -> context.getBean(DiscoveryClient.class).getInstances("WEB"));
    member.resolve(target(81).putMetadata("a", "b"));
    assertEquals(Map.of("a", "b", "version", "v1"), result(instances).get(0).getMetadata());
  }

  @Test
  void announcesChangesAndKeepsTheLastServices() {
    List<Object> events = new CopyOnWriteArrayList<>();
    var client = ScriptedMember.scriptedClient(address);
    try (var catalog = new Catalog(client, events::add)) {
      try (client) {
        catalog.lastServices();
        member
            .next(RegistryGrpc.getListServicesMethod())
            .send(
                ListServicesResponse.newBuilder()
                    .addServices(ServiceSummary.newBuilder().setService("web"))
                    .build());
        eventually(() -> events.size() == 1);
        catalog.watch(Query.of("web"));
        member.resolve(target(81));
        eventually(() -> events.size() == 2);
      }
      catalog.poll();
      assertEquals(List.of("web"), result(catalog.lastServices()));
    }
  }

  private static InstanceStatus nextStatus(ScriptedCall<SessionRequest, SessionResponse> stream) {
    return apply(stream, incarnation(5)).getUpdate().getInstance().getStatus();
  }
}
