package io.rollcall;

import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import com.google.protobuf.Parser;
import io.rollcall.v1.CallerRule;
import io.rollcall.v1.FollowResponse;
import java.io.IOException;
import java.lang.System.Logger.Level;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeSet;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import java.util.function.UnaryOperator;
import java.util.zip.CRC32;

/** Files with the last responses, for a start without any member. Each begins with a checksum. */
final class Cache {
  private static final long WRITE_INTERVAL_MS = 1_000;

  /** Between the writes of one answer, so that a large service costs no more. */
  private static final long PAUSE_PER_TARGET_MS = 2;

  /** Follows the write of an answer. */
  private record Pause(long until, String clusterId, CallerRule rule) {
    /** A new cluster or rule does not wait, since it must survive a crash. */
    boolean delays(Message response) {
      return response instanceof FollowResponse answer
          && answer.getHeader().getClusterId().equals(clusterId)
          && answer.getRule().equals(rule);
    }
  }

  private final Loop loop;
  private final Path directory;
  private final String scope;
  private final Map<Path, Optional<Message>> unwritten = new ConcurrentHashMap<>();
  private final Map<Path, Pause> pauses = new HashMap<>();
  private final AtomicBoolean scheduled = new AtomicBoolean();
  private volatile long nextWriteAt;
  private boolean warned;

  /** An empty directory disables the cache. Clients of other servers get other files. */
  Cache(Loop loop, String directory, List<String> servers) {
    this.loop = loop;
    this.directory = directory.isEmpty() ? null : Path.of(directory);
    this.scope = new TreeSet<>(servers).toString();
  }

  /** Passes a valid file to the consumer, on the loop. */
  <T> void read(Message request, Parser<T> parser, Consumer<T> consumer) {
    read(request, request, parser, consumer);
  }

  /** Takes the file of the second request if the first has none. */
  <T> void read(Message request, Message second, Parser<T> parser, Consumer<T> consumer) {
    find(request, second, parser, found -> found.ifPresent(consumer));
  }

  /** Like {@link #read}, but also calls the consumer if there is no valid file. */
  <T> void find(Message request, Parser<T> parser, Consumer<Optional<T>> consumer) {
    find(request, request, parser, consumer);
  }

  <T> void find(Message request, Message second, Parser<T> parser, Consumer<Optional<T>> consumer) {
    if (directory == null) {
      consumer.accept(Optional.empty());
      return;
    }
    loop.offload(
        () -> {
          Optional<T> found = readNow(Files.exists(fileOf(request)) ? request : second, parser);
          loop.execute(() -> consumer.accept(found));
        });
  }

  /** Blocks. Empty unless the file is valid. */
  private <T> Optional<T> readNow(Message request, Parser<T> parser) {
    Path file = fileOf(request);
    try {
      var bytes = ByteBuffer.wrap(Files.readAllBytes(file));
      if (bytes.remaining() <= Integer.BYTES || bytes.getInt() != checksum(bytes.slice())) {
        throw new IOException("wrong checksum");
      }
      return Optional.of(parser.parseFrom(bytes));
    } catch (IOException e) {
      Loop.LOG.log(
          e instanceof NoSuchFileException ? Level.DEBUG : Level.WARNING,
          "ignoring the cache file " + file + ": " + e);
      return Optional.empty();
    }
  }

  /** Replaces the file soon. A null response deletes it. */
  void write(Message request, Message response) {
    if (directory == null) {
      return;
    }
    unwritten.put(fileOf(request), Optional.ofNullable(response));
    schedule();
  }

  /** Removes a part of the last response now, or the file if it cannot be written. Blocks. */
  synchronized <T extends Message> void redact(
      Message request, Parser<T> parser, UnaryOperator<T> remove) {
    if (directory == null) {
      return;
    }
    Path file = fileOf(request);
    flush(file);
    Optional<T> saved = readNow(request, parser);
    Optional<Message> redacted = saved.map(remove);
    if (!redacted.equals(saved) && !save(file, redacted)) {
      save(file, Optional.empty());
    }
  }

  synchronized void flush() {
    List.copyOf(unwritten.keySet()).forEach(this::flush);
  }

  private void schedule() {
    if (!scheduled.getAndSet(true)) {
      loop.after(Math.max(0, nextWriteAt - loop.now()), () -> loop.offload(this::flushDue));
    }
  }

  private synchronized void flushDue() {
    nextWriteAt = loop.now() + WRITE_INTERVAL_MS;
    scheduled.set(false);
    pauses.values().removeIf(pause -> pause.until <= loop.now());
    for (Path file : List.copyOf(unwritten.keySet())) {
      Pause pause = pauses.get(file);
      if (pause != null && unwritten.get(file).filter(pause::delays).isPresent()) {
        schedule();
      } else {
        flush(file);
      }
    }
  }

  private void flush(Path file) {
    if (!unwritten.containsKey(file)) {
      return;
    }
    Optional<Message> response = unwritten.remove(file);
    if (response.orElse(null) instanceof FollowResponse answer) {
      long until = loop.now() + answer.getTargetsCount() * PAUSE_PER_TARGET_MS;
      pauses.put(file, new Pause(until, answer.getHeader().getClusterId(), answer.getRule()));
    } else {
      pauses.remove(file);
    }
    save(file, response);
  }

  private boolean save(Path file, Optional<Message> response) {
    try {
      if (response.isPresent()) {
        replace(file, response.get().toByteArray());
      } else {
        Files.deleteIfExists(file);
      }
      warned = false;
      return true;
    } catch (IOException e) {
      Loop.LOG.log(
          warned ? Level.DEBUG : Level.WARNING,
          "cannot write the cache; check ROLLCALL_CACHE: " + e);
      warned = true;
      return false;
    }
  }

  private void replace(Path file, byte[] content) throws IOException {
    // Only the owner can read a temporary file.
    Path temporary = Files.createTempFile(Files.createDirectories(directory), "java-", ".tmp");
    try {
      Files.write(
          temporary,
          ByteBuffer.allocate(Integer.BYTES + content.length)
              .putInt(checksum(ByteBuffer.wrap(content)))
              .put(content)
              .array());
      Files.move(temporary, file, StandardCopyOption.ATOMIC_MOVE);
    } finally {
      Files.deleteIfExists(temporary);
    }
  }

  private Path fileOf(Message request) {
    ByteString key =
        ByteString.copyFromUtf8(scope + request.getClass().getSimpleName())
            .concat(request.toByteString());
    return directory.resolve("java-" + UUID.nameUUIDFromBytes(key.toByteArray()) + ".bin");
  }

  private static int checksum(ByteBuffer bytes) {
    var crc = new CRC32();
    crc.update(bytes);
    return (int) crc.getValue();
  }
}
