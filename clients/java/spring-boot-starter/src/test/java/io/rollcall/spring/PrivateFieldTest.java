package io.rollcall.spring;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import javax.tools.ToolProvider;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class PrivateFieldTest {
  private record Holder(String httpClient) {}

  @Test
  void findsAllFieldsInTheseVersions() {
    assertEquals(List.of(), PrivateField.missing(getClass().getClassLoader()));
  }

  @Test
  void namesAMissingFieldButNoMissingLibrary(@TempDir Path folder) throws IOException {
    Path source = folder.resolve("ApacheHttp5Client.java");
    Files.writeString(source, "package feign.hc5; class ApacheHttp5Client { Object renamed; }");
    String[] arguments = {"-proc:none", "-d", folder.toString(), source.toString()};
    assertEquals(0, ToolProvider.getSystemJavaCompiler().run(null, null, null, arguments));
    try (var loader = new URLClassLoader(new URL[] {folder.toUri().toURL()}, null)) {
      assertEquals(List.of("feign.hc5.ApacheHttp5Client.client"), PrivateField.missing(loader));
    }
  }

  @Test
  void rejectsAnOwnerWithoutTheFieldOrWithAnotherType() {
    for (Object owner : List.of(new Object(), new Holder("text"))) {
      var error =
          assertThrows(
              IllegalStateException.class,
              () -> PrivateField.HTTP_CLIENT.with(owner, (Integer client) -> client + 1));
      String message = error.getMessage();
      assertTrue(message.contains("without the expected private field httpClient"), message);
    }
  }
}
