package matrix;

import io.rollcall.RollcallClient;
import java.util.Set;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Primary;
import org.springframework.core.env.Environment;
import org.springframework.http.client.BufferingClientHttpRequestFactory;
import org.springframework.http.client.ClientHttpRequestFactory;
import org.springframework.http.client.JdkClientHttpRequestFactory;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;

/** Spring Cloud Gateway for MVC. Its routes are imported settings. */
@SpringBootApplication
@RestController
public class Proxy {
  private final Environment environment;

  Proxy(Environment environment) {
    this.environment = environment;
  }

  @Bean
  ClientHttpRequestFactory requests(RollcallClient client) {
    var names = Set.of("pay", "billing");
    var byName = new JdkClientHttpRequestFactory(client.httpClient());
    var plain = new JdkClientHttpRequestFactory();
    return (uri, method) ->
        (names.contains(uri.getHost()) ? byName : plain).createRequest(uri, method);
  }

  /** Reads the bodies of one route before it connects, as a client with interceptors does. */
  @Bean
  @Primary
  ClientHttpRequestFactory partlyBuffering(RollcallClient client) {
    var streaming = requests(client);
    var buffering = new BufferingClientHttpRequestFactory(streaming);
    return (uri, method) ->
        ("/buffered/".equals(uri.getPath()) ? buffering : streaming).createRequest(uri, method);
  }

  @GetMapping("/")
  String greeting() {
    return environment.getProperty("greeting", "hello");
  }

  public static void main(String[] args) {
    SpringApplication.run(Proxy.class, args);
  }
}
