package registries;

import java.io.IOException;
import java.io.InputStream;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.Callable;

/** How the callers and providers communicate with the test. */
final class Program {
  private Program() {}

  /** Prints the outcome of each call, for calls.ts. */
  static void keepCalling(Callable<String> call) throws InterruptedException {
    for (int count = 0; count < 10_000; count++) {
      try {
        System.out.println("called " + call.call());
      } catch (Exception error) {
        System.out.println("call failed: " + error);
      }
      Thread.sleep(100);
    }
  }

  /** Closes the registration when the test creates the file "deregister", and keeps running. */
  static void provide(AutoCloseable registration) throws Exception {
    System.out.println("provider is ready");
    while (!Files.deleteIfExists(Path.of("deregister"))) {
      Thread.sleep(100);
    }
    registration.close();
    Thread.currentThread().join();
  }

  static String get(URI uri) throws IOException {
    try (InputStream body = uri.toURL().openStream()) {
      return new String(body.readAllBytes(), StandardCharsets.UTF_8);
    }
  }
}
