package io.rollcall;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.protobuf.Int32Value;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class CacheTest {
  @Test
  void writesPrivateFilesAndIgnoresCorruptOnes(@TempDir Path directory) throws IOException {
    var inline =
        new Loop() {
          @Override
          public void execute(Runnable task) {
            task.run();
          }
        };
    // A closed loop has no timers, and runs the tasks of workers directly.
    inline.close();
    var cache = new Cache(inline, directory.toString(), List.of());
    cache.write(Int32Value.of(1), Int32Value.of(42));
    cache.flush();
    Path file = directory.toFile().listFiles()[0].toPath();
    assertEquals("rw-------", PosixFilePermissions.toString(Files.getPosixFilePermissions(file)));
    byte[] valid = Files.readAllBytes(file);
    byte[] flipped = valid.clone();
    flipped[valid.length - 1] ^= 1;
    List<Int32Value> read = new ArrayList<>();
    for (byte[] content :
        List.of(new byte[0], new byte[4], Arrays.copyOf(valid, 5), flipped, valid)) {
      Files.write(file, content);
      cache.read(Int32Value.of(1), Int32Value.parser(), read::add);
    }
    assertEquals(List.of(Int32Value.of(42)), read);
    cache.read(Int32Value.of(2), Int32Value.of(1), Int32Value.parser(), read::add);
    assertEquals(2, read.size());
  }

  @Test
  void deletesAFileThatItCannotRedact(@TempDir Path directory) {
    var loop = new Loop();
    loop.close();
    var cache = new Cache(loop, directory.toString(), List.of());
    cache.write(Int32Value.of(1), Int32Value.of(42));
    cache.redact(
        Int32Value.of(1),
        Int32Value.parser(),
        saved -> {
          // A directory in its place fails the write, even for root.
          var file = directory.toFile().listFiles()[0];
          assertTrue(file.delete() && file.mkdir());
          return Int32Value.of(0);
        });
    assertEquals(0, directory.toFile().list().length);
  }
}
