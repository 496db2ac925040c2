package matrix;

import io.rollcall.RollcallClient;
import java.net.URI;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.cloud.client.loadbalancer.LoadBalanced;
import org.springframework.cloud.openfeign.EnableFeignClients;
import org.springframework.cloud.openfeign.FeignClient;
import org.springframework.context.annotation.Bean;
import org.springframework.core.env.Environment;
import org.springframework.http.client.JdkClientHttpRequestFactory;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RequestBody;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.client.RestClient;

/** Calls one service with RestClient, and another with Feign. */
@SpringBootApplication
@EnableFeignClients(clients = {Mvc.Back.class, Mvc.Pay.class})
@RestController
public class Mvc {
  @FeignClient("feign")
  interface Back {
    @PostMapping("/")
    String post(@RequestBody String body);
  }

  @FeignClient(name = "pay", url = "https://pay", configuration = ByName.class)
  interface Pay {
    @PostMapping("/")
    String post(URI service, @RequestBody String body);
  }

  private final Environment environment;
  private final RestClient http;
  private final Back back;
  private final Pay pay;
  private final RestClient byName;

  Mvc(Environment environment, RestClient.Builder http, Back back, Pay pay, RollcallClient client) {
    this.environment = environment;
    this.http = http.build();
    this.back = back;
    this.pay = pay;
    byName =
        RestClient.builder()
            .requestFactory(new JdkClientHttpRequestFactory(client.httpClient()))
            .build();
  }

  @Bean
  @LoadBalanced
  static RestClient.Builder http() {
    return RestClient.builder();
  }

  @GetMapping("/")
  String greeting() {
    return environment.getProperty("greeting", "hello");
  }

  @PostMapping("/rest-client/")
  String restClient(@RequestBody String body) {
    return http.post().uri("http://rest-client/").body(body).retrieve().body(String.class);
  }

  @PostMapping("/feign/")
  String feign(@RequestBody String body) {
    return back.post(body);
  }

  @PostMapping("/{service}/rest-client/")
  String restClientByName(@PathVariable String service, @RequestBody String body) {
    return byName
        .post()
        .uri("https://{service}/", service)
        .body(body)
        .retrieve()
        .body(String.class);
  }

  @PostMapping("/{service}/feign/")
  String feignByName(@PathVariable String service, @RequestBody String body) {
    return pay.post(URI.create("https://" + service), body);
  }

  public static void main(String[] args) {
    SpringApplication.run(Mvc.class, args);
  }
}
