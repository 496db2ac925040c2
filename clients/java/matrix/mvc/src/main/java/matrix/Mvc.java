package matrix;

import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.cloud.client.loadbalancer.LoadBalanced;
import org.springframework.cloud.openfeign.EnableFeignClients;
import org.springframework.cloud.openfeign.FeignClient;
import org.springframework.context.annotation.Bean;
import org.springframework.core.env.Environment;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RequestBody;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.client.RestClient;

/** Calls one service with RestClient, and another with Feign. */
@SpringBootApplication
@EnableFeignClients(clients = Mvc.Back.class)
@RestController
public class Mvc {
  @FeignClient("feign")
  interface Back {
    @PostMapping("/")
    String post(@RequestBody String body);
  }

  private final Environment environment;
  private final RestClient http;
  private final Back back;

  Mvc(Environment environment, RestClient.Builder http, Back back) {
    this.environment = environment;
    this.http = http.build();
    this.back = back;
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

  public static void main(String[] args) {
    SpringApplication.run(Mvc.class, args);
  }
}
