package io.rollcall;

import java.lang.System.Logger.Level;
import java.util.Map;
import java.util.concurrent.CompletableFuture;

/** Keeps one instance registered, and restores it after an outage. Thread-safe. */
public final class Registration implements AutoCloseable {
  private final Session session;

  Registration(Session session) {
    this.session = session;
  }

  /** Returns the id. A default id is empty until the instance is registered. */
  public String id() {
    return session.id();
  }

  /** Returns the address. A default address is empty until the instance is registered. */
  public String address() {
    return session.address();
  }

  /** Returns the revision of the latest registration, or 0 before the first one. */
  public long incarnation() {
    return session.incarnation();
  }

  /** Returns whether the lease is certain to be alive. During an outage, it is not. */
  public boolean isRegistered() {
    return session.isRegistered();
  }

  /** Completes after the first registration, or fails if the members reject it. */
  public CompletableFuture<Void> registered() {
    return session.loop.exposed(session.registered);
  }

  /** Completes if another client takes over the id or deregisters it. The loss is final. */
  public CompletableFuture<RollcallException> lost() {
    return session.loop.exposed(session.lost);
  }

  /** Sets the status to UP or DOWN, in the background. An instance that is DOWN gets no calls. */
  public void setUp(boolean up) {
    session.loop.execute(() -> session.setUp(up));
  }

  /** Replaces all metadata, in the background. If the members reject it, an error is logged. */
  public void setMetadata(Map<String, String> metadata) {
    Map<String, String> checked = Checks.metadata(metadata);
    session.loop.execute(() -> session.setMetadata(checked));
  }

  /**
   * Drains and deregisters the instance. Keep serving until this returns, which takes 1 to 5 s.
   *
   * @throws RollcallException if no member confirms it within 6 s; the lease then expires
   */
  public void retire() {
    Loop.awaitCleanup(session.retire());
  }

  /** Like {@link #retire}, but only logs a failure. */
  @Override
  public void close() {
    try {
      retire();
    } catch (RollcallException e) {
      Loop.LOG.log(Level.WARNING, e.getMessage());
    }
  }
}
