package io.rollcall.spring;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.read.ListAppender;
import io.rollcall.Query;
import io.rollcall.RollcallClient;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.Test;
import org.slf4j.LoggerFactory;
import org.springframework.core.NestedExceptionUtils;

class StarterTest extends StarterFixture {
  @Test
  void plainClientKeepsTheTokenOutOfLogback() {
    var log =
        (Logger) LoggerFactory.getLogger("io.grpc.netty.shaded.io.grpc.netty.NettyClientHandler");
    var lines = new ListAppender<ILoggingEvent>();
    lines.list = new CopyOnWriteArrayList<>();
    lines.start();
    log.addAppender(lines);
    log.setLevel(Level.DEBUG);
    try (var client = RollcallClient.builder().servers(address).token("hush,]hush").build()) {
      client.pickAsync(Query.of("web"));
      until(() -> lines.list.toString().contains("authorization"));
    } finally {
      log.setLevel(null);
      log.detachAppender(lines);
    }
    assertFalse(lines.list.toString().contains("hush"));
  }

  @Test
  void canBeDisabled() {
    context = application("spring.config.import=rollcall:", "rollcall.enabled=false").run();
    assertEquals(Map.of(), context.getBeansOfType(RollcallClient.class));
  }

  @Test
  void rejectsAMisspelledProperty() {
    var error =
        assertThrows(RuntimeException.class, () -> application("rollcall.namspace=a").run());
    assertTrue(
        NestedExceptionUtils.getMostSpecificCause(error)
            .getMessage()
            .contains("rollcall.namspace"));
  }

  @Test
  void rejectsVersionsThatFailAndWarnsOfUntestedOnes() {
    assertThrows(IllegalStateException.class, () -> SpringVersions.check("3.4.9", "4.2.0"));
    assertThrows(IllegalStateException.class, () -> SpringVersions.check("3.5.7", "5.1.0"));
    assertTrue(SpringVersions.check("3.5.7", "4.3.0").isEmpty());
    assertTrue(SpringVersions.check("4.3.0", "5.1.0").isPresent());
  }

  @Test
  void describesItsPropertiesForIdes() throws IOException {
    String metadata =
        Files.readString(Path.of("target/classes/META-INF/spring-configuration-metadata.json"));
    assertTrue(metadata.contains("rollcall.instance.health-path"));
    assertTrue(metadata.contains("a path for the members to check"));
  }
}
