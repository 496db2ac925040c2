package example;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.net.http.HttpClient;
import java.time.Duration;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.cloud.client.loadbalancer.LoadBalanced;
import org.springframework.context.annotation.Bean;
import org.springframework.core.env.Environment;
import org.springframework.http.client.JdkClientHttpRequestFactory;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.client.RestClient;

@SpringBootApplication
@RestController
public class App {
  private final Environment env;
  private final RestClient http;

  App(Environment env, RestClient.Builder http) {
    this.env = env;
    this.http = http.build();
  }

  @Bean
  @LoadBalanced
  static RestClient.Builder http() {
    var client = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1);
    client.connectTimeout(Duration.ofSeconds(1));
    return RestClient.builder().requestFactory(new JdkClientHttpRequestFactory(client.build()));
  }

  @GetMapping(path = "/", produces = "text/plain;charset=UTF-8")
  String greet() {
    var self = env.resolvePlaceholders("${spring.application.name} ${rollcall.instance.version}");
    var text = env.getProperty("greeting", "hello") + " from " + self + "\n";
    var upstream = env.getProperty("UPSTREAM", "");
    if (upstream.isEmpty()) {
      return text;
    }
    var body = http.get().uri("http://{service}/", upstream).retrieve().body(byte[].class);
    return text + new String(body, UTF_8);
  }

  public static void main(String[] args) {
    SpringApplication.run(App.class, args);
  }
}
