package io.rollcall;

import com.google.rpc.ErrorInfo;
import io.grpc.LoadBalancerRegistry;
import io.grpc.NameResolverRegistry;
import io.rollcall.v1.InstanceSpec;
import java.lang.System.Logger.Level;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** Explains a class path on which gRPC or protobuf would fail obscurely. */
final class ClassPath {
  private static final int OLDEST_GRPC_MINOR = 63;
  private static final String USE_BOM =
      "import io.grpc:grpc-bom 1." + OLDEST_GRPC_MINOR + " or later";
  private static final Pattern GRPC_JAR =
      Pattern.compile("/grpc-(?:api|core|netty-shaded)-([\\d.]+)\\.jar");

  private ClassPath() {}

  static void check() {
    checkGrpc(
        Stream.of(
                "io.grpc.Grpc",
                "io.grpc.internal.GrpcUtil",
                "io.grpc.netty.shaded.io.grpc.netty.NettyChannelProvider")
            .flatMap(name -> grpcVersionOf(name).stream())
            .distinct()
            .toList());
    try {
      InstanceSpec.getDefaultInstance();
      ErrorInfo.getDefaultInstance();
    } catch (LinkageError e) {
      throw RollcallException.invalid(
          "protobuf-java", "this version cannot load the messages; use 3.25, or 4.28 or later", e);
    }
    checkProviders(
        NameResolverRegistry.getDefaultRegistry(), LoadBalancerRegistry.getDefaultRegistry());
  }

  static void checkGrpc(List<String> versions) {
    for (String version : versions) {
      var minor = Pattern.compile("1\\.(\\d+)").matcher(version);
      if (minor.lookingAt() && Integer.parseInt(minor.group(1)) < OLDEST_GRPC_MINOR) {
        throw RollcallException.invalid("gRPC", version + " is too old; " + USE_BOM);
      }
    }
    if (versions.size() > 1) {
      Loop.LOG.log(
          Level.WARNING, "gRPC may fail with the mixed versions " + versions + "; " + USE_BOM);
    }
  }

  static void checkProviders(NameResolverRegistry resolvers, LoadBalancerRegistry balancers) {
    if (resolvers.getProviderForScheme("dns") == null
        || balancers.getProvider("pick_first") == null) {
      throw RollcallException.invalid(
          "META-INF/services",
          "the jar has lost entries of gRPC; add ServicesResourceTransformer to"
              + " maven-shade-plugin, or mergeServiceFiles() to Gradle's shadowJar");
    }
  }

  /** Reads the jar's name, since the manifest of a shaded jar has the application's version. */
  static Optional<String> grpcVersionOf(String className) {
    var file = ClassPath.class.getResource("/" + className.replace('.', '/') + ".class");
    return GRPC_JAR.matcher(String.valueOf(file)).results().map(jar -> jar.group(1)).findFirst();
  }
}
