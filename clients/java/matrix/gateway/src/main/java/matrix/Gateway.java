package matrix;

import io.rollcall.RollcallClient;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.cloud.client.loadbalancer.LoadBalanced;
import org.springframework.context.annotation.Bean;
import org.springframework.core.env.Environment;
import org.springframework.http.client.reactive.JdkClientHttpConnector;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RequestBody;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.reactive.function.client.WebClient;
import reactor.core.publisher.Mono;

/** Routes to all discovered services, and calls one with WebClient. */
@SpringBootApplication
@RestController
public class Gateway {
  private final Environment environment;
  private final WebClient http;
  private final WebClient byName;

  Gateway(Environment environment, WebClient.Builder http, RollcallClient client) {
    this.environment = environment;
    this.http = http.build();
    byName =
        WebClient.builder()
            .clientConnector(new JdkClientHttpConnector(client.httpClient()))
            .build();
  }

  @Bean
  @LoadBalanced
  static WebClient.Builder http() {
    return WebClient.builder();
  }

  @GetMapping("/")
  String greeting() {
    return environment.getProperty("greeting", "hello");
  }

  @PostMapping("/web-client/")
  Mono<String> webClient(@RequestBody String body) {
    return http.post()
        .uri("http://web-client/")
        .bodyValue(body)
        .retrieve()
        .bodyToMono(String.class);
  }

  @PostMapping("/{service}/web-client/")
  Mono<String> webClientByName(@PathVariable String service, @RequestBody String body) {
    return byName
        .post()
        .uri("https://{service}/", service)
        .bodyValue(body)
        .retrieve()
        .bodyToMono(String.class);
  }

  public static void main(String[] args) {
    SpringApplication.run(Gateway.class, args);
  }
}
