package matrix;

import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.cloud.client.loadbalancer.LoadBalanced;
import org.springframework.cloud.openfeign.EnableFeignClients;
import org.springframework.cloud.openfeign.FeignClient;
import org.springframework.context.annotation.Bean;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.client.RestClient;

/** Starts from the code that {@code process-aot} generates. */
@SpringBootApplication
@EnableFeignClients(clients = Aot.Back.class)
public class Aot {
  @FeignClient("feign")
  public interface Back {
    @GetMapping("/")
    String get();
  }

  @Bean
  @LoadBalanced
  static RestClient.Builder http() {
    return RestClient.builder();
  }

  public static void main(String[] args) {
    SpringApplication.run(Aot.class, args);
  }
}
