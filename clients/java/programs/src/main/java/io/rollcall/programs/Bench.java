package io.rollcall.programs;

import io.rollcall.Query;
import io.rollcall.RollcallClient;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse.BodyHandlers;
import java.time.Duration;
import java.util.Locale;

/** Compares calls through the library with calls to a fixed address. */
public final class Bench {
  private static final int WARM_UP_ROUNDS = 5;

  private Bench() {}

  public static void main(String[] args) throws IOException, InterruptedException {
    if (args.length != 4) {
      System.err.println("Usage: bench SERVICE URL CALLS ROUNDS");
      System.exit(2);
    }
    int calls = Integer.parseInt(args[2]);
    var fixed = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
    try (var client = RollcallClient.create()) {
      HttpClient library = client.httpClient(fixed, Query::of);
      for (int round = -WARM_UP_ROUNDS; round < Integer.parseInt(args[3]); round++) {
        double libraryMs = measure(library, "http://" + args[0] + "/", calls);
        double fixedMs = measure(fixed, args[1], calls);
        if (round >= 0) {
          System.out.printf(
              Locale.ROOT, "{\"libraryMs\":%.3f,\"fixedMs\":%.3f}%n", libraryMs, fixedMs);
        }
      }
    }
  }

  private static double measure(HttpClient http, String url, int calls)
      throws IOException, InterruptedException {
    var request = HttpRequest.newBuilder(URI.create(url)).timeout(Duration.ofSeconds(30)).build();
    long start = System.nanoTime();
    for (int i = 0; i < calls; i++) {
      int status = http.send(request, BodyHandlers.ofString()).statusCode();
      if (status != 200) {
        throw new IOException(url + " responded with " + status);
      }
    }
    return (System.nanoTime() - start) / 1e6;
  }
}
