// SPDX-License-Identifier: Apache-2.0
package conclave.spark;

import conclave.client.Batches;
import conclave.client.Batches.End;
import conclave.client.Batches.Outcome;
import conclave.client.Batches.State;
import conclave.client.RejectedException;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.IntSupplier;
import java.util.function.LongSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps one batch for each executor that Spark wants. Not thread-safe.
 *
 * <p>Each round compares the cluster's batches with the driver's executors, and makes requests that are safe to repeat.
 * A round can therefore fail at any request, and a change of leader needs no special handling.
 *
 * <p>Spark decides which registered executors to release, and they exit by themselves, so that their batches succeed.
 * The allocator cancels only the batches of executors that have never registered or that fail to exit.
 */
final class ExecutorAllocator {
  /** How long an executor may keep running after the driver has removed it. */
  static final Duration EXIT_TIMEOUT = Duration.ofSeconds(20);

  private static final Logger LOG = LoggerFactory.getLogger(ExecutorAllocator.class);

  private enum Phase {
    /** The batch is waiting or running, but the executor has not registered. */
    REQUESTED,
    ACTIVE,
    /** The executor is registered, but accepts no more tasks. Its replacement can start. */
    LEAVING,
    /** The driver has removed the executor, which should exit. */
    EXITING,
    /** The executor was no longer needed before it registered. Its batch is canceled and then removed. */
    WITHDRAWN
  }

  private static final class Executor {
    final long id;
    State state = State.WAITING;
    Phase phase = Phase.REQUESTED;
    long exitDeadline;

    Executor(long id) {
      this.id = id;
    }
  }

  private final Batches batches;
  private final Driver driver;
  private final String appId;
  private final int maxPending;
  private final LongSupplier nanoClock;
  private final NavigableMap<Long, Executor> executors = new TreeMap<>();
  private long created;
  /** A request for a batch got no response, so the batch may exist without its number being known. */
  private boolean unconfirmed;

  ExecutorAllocator(Batches batches, Driver driver, String appId, int maxPending, LongSupplier nanoClock) {
    this.batches = batches;
    this.driver = driver;
    this.appId = appId;
    this.maxPending = maxPending;
    this.nanoClock = nanoClock;
  }

  /** Makes a single request, which shows whether the masters accept the application. */
  void start(int target) throws IOException {
    if (target > 0) {
      create();
    } else {
      batches.active();
    }
  }

  /** Runs one round. The target is read last, because requests take time and a reported failure can change it. */
  void reconcile(IntSupplier currentTarget) throws IOException {
    if (unconfirmed) {
      create();
    }
    observeDriver();
    observeCluster();
    int target = currentTarget.getAsInt();
    withdraw(count(Phase.ACTIVE) + count(Phase.REQUESTED) - target);
    for (Executor executor : executors.values()) {
      steer(executor);
    }
    int missing = Math.min(target - count(Phase.ACTIVE), maxPending) - count(Phase.REQUESTED);
    for (int i = 0; i < missing; i++) {
      create();
    }
  }

  /** Whether the application has no batch left. */
  boolean isEmpty() {
    return executors.isEmpty() && !unconfirmed;
  }

  /** Whether the application has no executor after this rejection, and cannot expect one. */
  boolean isHopeless(RejectedException rejection) {
    // Without a valid token, the allocator cannot learn that its batches have ended.
    return isEmpty() || (rejection.status() == 401 && driver.executors().isEmpty());
  }

  /** The oldest batch that is waiting for a machine. */
  Optional<Long> oldestWaiting() {
    return executors.values().stream()
        .filter(executor -> executor.phase == Phase.REQUESTED && executor.state == State.WAITING)
        .map(executor -> executor.id)
        .findFirst();
  }

  /** Runs one round after the driver has told its executors to exit. The driver then no longer tracks them. */
  void shutDown() throws IOException {
    Set<Long> registered = driver.executors();
    for (Executor executor : executors.values()) {
      if (executor.phase == Phase.ACTIVE || executor.phase == Phase.LEAVING
          || (executor.phase == Phase.REQUESTED && registered.contains(executor.id))) {
        expectExit(executor);
      }
    }
    reconcile(() -> 0);
  }

  private void observeDriver() {
    Set<Long> registered = driver.executors();
    for (Executor executor : executors.values()) {
      if (executor.phase == Phase.WITHDRAWN || executor.phase == Phase.EXITING) {
        continue; // If a withdrawn executor has registered after all, the stop signal decommissions it.
      }
      if (registered.contains(executor.id)) {
        executor.phase = driver.isActive(executor.id) ? Phase.ACTIVE : Phase.LEAVING;
      } else if (executor.phase == Phase.ACTIVE || executor.phase == Phase.LEAVING) {
        expectExit(executor);
      }
    }
    // An executor can register after its machine was declared lost. Nothing would report its end.
    registered.stream().filter(id -> !executors.containsKey(id)).forEach(driver::dismiss);
  }

  private void expectExit(Executor executor) {
    executor.phase = Phase.EXITING;
    executor.exitDeadline = nanoClock.getAsLong() + EXIT_TIMEOUT.toNanos();
  }

  private void observeCluster() throws IOException {
    if (executors.isEmpty()) {
      return;
    }
    // Anyone in the role can use the same batch name, so the list is consulted only for known numbers.
    Map<Long, State> active = batches.active();
    for (Executor executor : List.copyOf(executors.values())) {
      if (active.containsKey(executor.id)) {
        executor.state = active.get(executor.id);
        continue;
      }
      Optional<End> end = batches.end(executor.id);
      if (end.isPresent()) {
        finish(executor, end.get());
      }
    }
  }

  private void finish(Executor executor, End end) throws IOException {
    // The cluster cleans up only successful batches, so routine endings would use up its limit on batches.
    if (executor.phase == Phase.WITHDRAWN || end.outcome() == Outcome.EVICTED) {
      batches.remove(executor.id);
    }
    if (executor.phase != Phase.WITHDRAWN) {
      driver.ended(executor.id, end);
    }
    executors.remove(executor.id);
  }

  /** Gives up requests, beginning with those that are furthest from running. */
  private void withdraw(int surplus) {
    int left = surplus;
    for (boolean waiting : new boolean[] {true, false}) {
      for (Executor executor : executors.descendingMap().values()) {
        if (left > 0 && executor.phase == Phase.REQUESTED && (executor.state == State.WAITING) == waiting) {
          executor.phase = Phase.WITHDRAWN;
          left--;
        }
      }
    }
  }

  private void steer(Executor executor) throws IOException {
    boolean isOverdue = executor.phase == Phase.EXITING && nanoClock.getAsLong() - executor.exitDeadline >= 0;
    if ((isOverdue || executor.phase == Phase.WITHDRAWN) && executor.state != State.CANCELLING) {
      LOG.info("Canceling executor {}, which {}.", executor.id, isOverdue ? "has not exited" : "is no longer needed");
      batches.cancel(executor.id);
      executor.state = State.CANCELLING;
    } else if (executor.phase == Phase.ACTIVE && executor.state == State.DRAINING) {
      // An eviction signals the executor, but a drain does so only at its deadline, if it has one.
      driver.decommission(executor.id, "its machine is being drained");
    }
  }

  private void create() throws IOException {
    boolean isResend = unconfirmed;
    unconfirmed = true;
    long id;
    try {
      id = batches.create(appId + "-" + created);
    } catch (RejectedException e) {
      unconfirmed = isResend && e.status() == 401; // Only an authenticated response says that the key is unused.
      throw e;
    }
    unconfirmed = false;
    created++;
    executors.put(id, new Executor(id));
    LOG.info("Requested executor {}.", id);
  }

  private int count(Phase phase) {
    return (int) executors.values().stream().filter(executor -> executor.phase == phase).count();
  }
}
