package io.rollcall.spring;

import jakarta.servlet.ReadListener;
import jakarta.servlet.ServletInputStream;
import jakarta.servlet.http.HttpServletRequestWrapper;
import java.io.IOException;
import java.lang.reflect.Proxy;
import org.springframework.aop.support.AopUtils;
import org.springframework.web.servlet.function.ServerRequest;

/**
 * Lends the body of a request to one attempt. Some HTTP clients read it before they connect, and a
 * retry would then send only the rest.
 */
final class TrackedBody extends HttpServletRequestWrapper {
  private final ServerRequest original;
  private boolean read;
  private boolean withdrawn;
  private volatile boolean failed;

  TrackedBody(ServerRequest original) {
    super(original.servletRequest());
    this.original = original;
  }

  /** Spring's builder cannot replace the servlet request. */
  ServerRequest request() {
    return (ServerRequest)
        Proxy.newProxyInstance(
            ServerRequest.class.getClassLoader(),
            new Class<?>[] {ServerRequest.class},
            (proxy, method, arguments) ->
                "servletRequest".equals(method.getName())
                    ? this
                    : AopUtils.invokeJoinpointUsingReflection(original, method, arguments));
  }

  /** Ends the attempt's access, and returns whether the whole body is left. */
  synchronized boolean withdraw() {
    withdrawn = true;
    return !read;
  }

  /** A broken upload is not the instance's fault. */
  boolean hasFailed() {
    return failed;
  }

  @Override
  public ServletInputStream getInputStream() throws IOException {
    ServletInputStream body = super.getInputStream();
    return new ServletInputStream() {
      @Override
      public int read() throws IOException {
        var one = new byte[1];
        return read(one) < 0 ? -1 : Byte.toUnsignedInt(one[0]);
      }

      @Override
      public int read(byte[] bytes, int offset, int length) throws IOException {
        markRead();
        try {
          return body.read(bytes, offset, length);
        } catch (IOException e) {
          failed = true;
          throw e;
        }
      }

      @Override
      public boolean isFinished() {
        return body.isFinished();
      }

      @Override
      public boolean isReady() {
        return body.isReady();
      }

      @Override
      public void setReadListener(ReadListener listener) {
        body.setReadListener(listener);
      }
    };
  }

  private synchronized void markRead() throws IOException {
    if (withdrawn) {
      throw new IOException("another attempt has the request body");
    }
    read = true;
  }
}
