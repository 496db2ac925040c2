package matrix;

import static io.rollcall.ScriptedMember.answer;
import static io.rollcall.ScriptedMember.background;
import static io.rollcall.ScriptedMember.entry;
import static io.rollcall.ScriptedMember.eventually;
import static io.rollcall.ScriptedMember.opened;
import static io.rollcall.ScriptedMember.result;
import static io.rollcall.ScriptedMember.snapshot;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.rollcall.ScriptedCall;
import io.rollcall.ScriptedMember;
import io.rollcall.v1.ConfigGrpc;
import io.rollcall.v1.RegistryGrpc;
import io.rollcall.v1.SessionRequest;
import io.rollcall.v1.SessionResponse;
import io.rollcall.v1.WatchConfigRequest;
import io.rollcall.v1.WatchConfigResponse;
import java.io.IOException;
import java.net.URI;
import java.util.ArrayList;
import java.util.List;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.springframework.aot.AotDetector;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.cloud.loadbalancer.support.LoadBalancerClientFactory;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.web.client.RestClient;

@TestInstance(TestInstance.Lifecycle.PER_CLASS)
class AotTest {
  private final ScriptedMember member = new ScriptedMember();
  private final List<ScriptedCall<WatchConfigRequest, WatchConfigResponse>> watches =
      new ArrayList<>();
  private final List<ScriptedCall<SessionRequest, SessionResponse>> sessions = new ArrayList<>();
  private WatchConfigResponse settings = snapshot(1, entry("greeting", "hello")).build();
  private ConfigurableApplicationContext context;

  @BeforeAll
  void start() {
    assertTrue(AotDetector.useGeneratedArtifacts());
    String[] arguments = {"--rollcall.servers=" + member.listen(), "--rollcall.timeout=1m"};
    var application = new SpringApplicationBuilder(Aot.class).main(Aot.class);
    var started = background(() -> application.run(arguments));
    serve(started::isDone);
    context = result(started);
  }

  @AfterAll
  void stop() {
    member.close();
    if (context != null) {
      context.close();
    }
  }

  @Test
  void registers() {
    serve(() -> !sessions.isEmpty() && lastSession().has(SessionRequest::hasWrite));
    var write = lastSession().take(SessionRequest::hasWrite).getWrite();
    assertEquals("front", write.getOperations(0).getRegister().getInstance().getService());
  }

  @Test
  void callsWithRestClient() throws IOException {
    var http = context.getBean("http", RestClient.Builder.class).build();
    assertCalls(() -> http.get().uri(URI.create("http://rest/")).retrieve().body(String.class));
  }

  @Test
  void callsWithFeignAndRollcallsBalancer() throws IOException {
    assertCalls(context.getBean(Aot.Back.class)::get);
    var balancer = context.getBean(LoadBalancerClientFactory.class).getInstance("feign");
    assertEquals("RollcallLoadBalancer", balancer.getClass().getSimpleName());
  }

  @Test
  void followsSettings() {
    var environment = context.getEnvironment();
    assertEquals("hello", environment.getProperty("greeting"));
    settings = snapshot(2, entry("greeting", "welcome")).build();
    watches.forEach(watch -> watch.send(settings));
    serve(() -> "welcome".equals(environment.getProperty("greeting")));
  }

  private void assertCalls(Supplier<String> call) throws IOException {
    var answer = answer(0, "a", 1, member.backend(200));
    assertEquals("body 200", member.answering(call, service -> answer));
  }

  private ScriptedCall<SessionRequest, SessionResponse> lastSession() {
    return sessions.getLast();
  }

  /** Also serves the streams that reopen on a slow machine. */
  private void serve(BooleanSupplier isDone) {
    eventually(
        () -> {
          if (member.hasCall(ConfigGrpc.getWatchMethod())) {
            var watch = member.next(ConfigGrpc.getWatchMethod());
            watches.add(watch);
            watch.send(settings);
          }
          if (member.hasCall(RegistryGrpc.getSessionMethod())) {
            sessions.add(member.next(RegistryGrpc.getSessionMethod()));
            lastSession().send(opened(sessions.size()));
          }
          return isDone.getAsBoolean();
        });
  }
}
