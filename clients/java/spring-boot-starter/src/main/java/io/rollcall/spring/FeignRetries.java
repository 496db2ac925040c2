package io.rollcall.spring;

import feign.Capability;
import feign.Client;
import feign.Request.HttpMethod;
import java.io.IOException;

/** Moves the unsent requests of Feign to another instance. Public only for Feign's reflection. */
public final class FeignRetries implements Capability {
  FeignRetries() {}

  @Override
  public Client enrich(Client client) {
    return (request, options) -> {
      var attempts = new Attempts(request.url());
      while (true) {
        Attempts.BLOCKING.set(attempts);
        try {
          return client.execute(request, options);
        } catch (IOException e) {
          boolean isSafe =
              !options.isFollowRedirects()
                  || request.httpMethod() != HttpMethod.POST
                      && request.httpMethod() != HttpMethod.PATCH
                  || attempts.isBeforeRedirect(e);
          if (!isSafe || !attempts.planRetry(e)) {
            throw e;
          }
        } finally {
          Attempts.BLOCKING.remove();
        }
      }
    };
  }
}
