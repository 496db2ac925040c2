package example;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.sun.net.httpserver.HttpServer;
import io.rollcall.Instance;
import io.rollcall.RollcallClient;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.URI;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse.BodyHandlers;
import java.time.Duration;
import java.util.concurrent.Executors;

public class Main {
  public static void main(String[] args) throws IOException {
    var env = System.getenv();
    var service = env.getOrDefault("ROLLCALL_SERVICE", "greeter");
    var version = env.getOrDefault("VERSION", "v1");
    var upstream = env.getOrDefault("UPSTREAM", "");
    var port = Integer.parseInt(env.getOrDefault("PORT", "8080"));

    var client = RollcallClient.create();
    var greeting = client.settings("shop/", values -> values.getOrDefault("greeting", "hello"));
    var server = HttpServer.create(new InetSocketAddress("127.0.0.1", port), 0);
    server.setExecutor(Executors.newVirtualThreadPerTaskExecutor());
    server.createContext(
        "/",
        exchange -> {
          var text = "%s from %s %s\n".formatted(greeting.get(), service, version);
          var status = 200;
          if (!upstream.isEmpty()) {
            var request = HttpRequest.newBuilder(URI.create("http://" + upstream + "/"));
            request.timeout(Duration.ofSeconds(10));
            try {
              var response = client.httpClient().send(request.build(), BodyHandlers.ofString());
              text += response.body();
              status = response.statusCode();
            } catch (IOException | InterruptedException e) {
              text += e + "\n";
              status = 502;
            }
          }
          exchange.sendResponseHeaders(status, 0);
          exchange.getResponseBody().write(text.getBytes(UTF_8));
          exchange.close();
        });
    server.start();

    var instance = Instance.of(service, port).address("127.0.0.1").version(version);
    var registration = client.registerInBackground(instance);
    Runnable stop =
        () -> {
          registration.close(); // Waits until callers have stopped calling.
          server.stop(2);
          client.close();
        };
    Runtime.getRuntime().addShutdownHook(new Thread(stop));
  }
}
