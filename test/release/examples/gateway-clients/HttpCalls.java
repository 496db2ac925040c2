import java.io.IOException;
import java.io.InputStream;
import java.net.Authenticator;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublisher;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse.BodyHandlers;
import java.net.http.WebSocket;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/** Calls a service with Java's standard client, and prints what it gets. */
public class HttpCalls {
  private static final HttpClient CLIENT =
      HttpClient.newBuilder().authenticator(new Authenticator() {}).build();

  public static void main(String[] arguments) throws Exception {
    String url = arguments[0];
    print("form", url + "/form", BodyPublishers.ofString("a=1"));
    print("slow", url + "/slow", BodyPublishers.ofInputStream(SlowBody::new));
    print("refused", url + "/refused", BodyPublishers.ofByteArray(new byte[5_000_000]));
    print("unauthorized", url + "/unauthorized", BodyPublishers.noBody());
    var events = HttpRequest.newBuilder(URI.create(url + "/events")).build();
    System.out.println(
        "events " + CLIENT.send(events, BodyHandlers.ofString()).body().replace("\n", "|"));
    var text = new CompletableFuture<String>();
    var listener =
        new WebSocket.Listener() {
          @Override
          public CompletionStage<?> onText(WebSocket socket, CharSequence data, boolean last) {
            text.complete(data.toString());
            return null;
          }
        };
    CLIENT
        .newWebSocketBuilder()
        .buildAsync(URI.create(url.replace("http", "ws") + "/socket"), listener)
        .join();
    System.out.println("socket " + text.join());
    System.exit(0);
  }

  private static void print(String name, String url, BodyPublisher body) throws Exception {
    var answer =
        CLIENT.send(
            HttpRequest.newBuilder(URI.create(url)).POST(body).build(), BodyHandlers.ofString());
    System.out.println(name + " " + answer.statusCode() + " " + answer.body());
  }

  /** Takes longer than an instance may take for its answer. */
  private static final class SlowBody extends InputStream {
    private int left = 4;

    @Override
    public int read() throws IOException {
      if (left-- <= 0) {
        return -1;
      }
      try {
        Thread.sleep(1_000);
      } catch (InterruptedException error) {
        throw new IOException(error);
      }
      return 'x';
    }

    @Override
    public int read(byte[] bytes, int offset, int length) throws IOException {
      int next = read();
      if (next == -1) {
        return -1;
      }
      bytes[offset] = (byte) next;
      return 1;
    }
  }
}
