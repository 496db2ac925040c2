package matrix;

import feign.Client;
import feign.Request;
import feign.http2client.Http2Client;
import io.rollcall.RollcallClient;
import java.time.Duration;
import org.springframework.context.annotation.Bean;

/** The guide's recipe for HTTPS with Feign. */
class ByName {
  @Bean
  Client feignClient(RollcallClient client) {
    var http = new Http2Client(client.httpClient());
    return (request, options) -> {
      var readTimeout = Duration.ofMillis(options.readTimeoutMillis());
      // With another connect timeout or with redirects, Feign would replace the client.
      return http.execute(request, new Request.Options(Duration.ofSeconds(1), readTimeout, false));
    };
  }
}
