package matrix;

import feign.Client;
import feign.Response;
import io.rollcall.RollcallClient;
import java.net.URI;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import org.springframework.context.annotation.Bean;
import org.springframework.http.HttpMethod;
import org.springframework.http.client.JdkClientHttpRequestFactory;

/** The guide's recipe for HTTPS with Feign. */
class ByName {
  @Bean
  Client feignClient(RollcallClient client) {
    return (request, options) -> {
      var factory = new JdkClientHttpRequestFactory(client.httpClient());
      factory.setReadTimeout(options.readTimeoutMillis());
      var method = HttpMethod.valueOf(request.httpMethod().name());
      var call = factory.createRequest(URI.create(request.url()), method);
      request.headers().forEach((name, values) -> call.getHeaders().put(name, List.copyOf(values)));
      if (request.body() != null) {
        call.getBody().write(request.body());
      }
      var response = call.execute();
      var headers = new HashMap<String, Collection<String>>();
      response.getHeaders().forEach(headers::put);
      var result = Response.builder().request(request).status(response.getStatusCode().value());
      return result.headers(headers).body(response.getBody(), null).build();
    };
  }
}
