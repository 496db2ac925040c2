package io.rollcall;

import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.grpc.LoadBalancerRegistry;
import io.grpc.NameResolverRegistry;
import java.util.List;
import org.junit.jupiter.api.Test;

class ClassPathTest {
  @Test
  void namesAGrpcThatIsTooOld() {
    assertTrue(ClassPath.grpcVersionOf("io.grpc.Grpc").isPresent());
    ClassPath.checkGrpc(List.of("1.63.0", "1.100.0"));
    var error = assertThrows(RollcallException.class, () -> ClassPath.checkGrpc(List.of("1.58.0")));
    assertTrue(error.getMessage().contains("1.58.0"));
  }

  @Test
  void explainsAShadedJarWithoutProviders() {
    var error =
        assertThrows(
            RollcallException.class,
            () -> ClassPath.checkProviders(new NameResolverRegistry(), new LoadBalancerRegistry()));
    assertTrue(error.getMessage().contains("ServicesResourceTransformer"));
  }
}
