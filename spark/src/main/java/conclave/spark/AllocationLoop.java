// SPDX-License-Identifier: Apache-2.0
package conclave.spark;

import conclave.client.RejectedException;
import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs the allocator on its own thread, and decides which errors end the application. Spark sets the target while it
 * holds the scheduler's locks, so {@link #setTarget} and {@link #wake} never block.
 */
final class AllocationLoop {
  private static final Logger LOG = LoggerFactory.getLogger(AllocationLoop.class);
  private static final Duration INTERVAL = Duration.ofSeconds(1);
  private static final Duration STOPPING_INTERVAL = Duration.ofMillis(100);
  /** As long as the CLI waits for a leader. */
  private static final Duration START_TIMEOUT = Duration.ofSeconds(30);
  /** Long enough to cancel executors that do not exit, and shorter than the 30 seconds of a shutdown hook. */
  private static final Duration STOP_TIMEOUT = ExecutorAllocator.EXIT_TIMEOUT.plusSeconds(5);

  private final ExecutorAllocator allocator;
  private final DelayReporter delays;
  private final Consumer<Throwable> onFailure;
  private final Semaphore wakeups = new Semaphore(0);
  private final Thread thread = new Thread(this::run, "conclave-executor-allocator");
  private volatile int target;
  private volatile boolean stopping;
  private String lastProblem = "";

  /** {@code onFailure} is called on the loop's thread if the application can get no executors. */
  AllocationLoop(ExecutorAllocator allocator, DelayReporter delays, Consumer<Throwable> onFailure) {
    this.allocator = allocator;
    this.delays = delays;
    this.onFailure = onFailure;
    thread.setDaemon(true);
  }

  /** Makes the first request on the caller's thread, so that wrong credentials or settings fail at once. */
  void start(int initialTarget) throws IOException, InterruptedException {
    target = initialTarget;
    long deadline = System.nanoTime() + START_TIMEOUT.toNanos();
    while (true) {
      try {
        allocator.start(initialTarget);
        thread.start();
        return;
      } catch (IOException e) {
        if (e instanceof RejectedException || System.nanoTime() - deadline >= 0) {
          throw e;
        }
        report(e);
        Thread.sleep(INTERVAL.toMillis());
      }
    }
  }

  void setTarget(int executors) {
    target = executors;
    wake();
  }

  void wake() {
    wakeups.release();
  }

  /** Requests no more executors. */
  void beginStop() {
    stopping = true;
    wake();
  }

  /** Waits until all batches have ended. Returns false after a timeout. */
  boolean awaitStop() throws InterruptedException {
    try {
      thread.join(STOP_TIMEOUT.toMillis());
      return !thread.isAlive();
    } finally {
      thread.interrupt();
    }
  }

  private void run() {
    try {
      while (!stopping || !allocator.isEmpty()) {
        round();
        wakeups.tryAcquire((stopping ? STOPPING_INTERVAL : INTERVAL).toMillis(), TimeUnit.MILLISECONDS);
        wakeups.drainPermits();
      }
    } catch (InterruptedException e) {
      LOG.debug("The allocator has been stopped.", e);
    }
  }

  private void round() {
    try {
      if (stopping) {
        allocator.shutDown();
      } else {
        allocator.reconcile(() -> stopping ? 0 : target);
        delays.update(allocator.oldestWaiting());
      }
      if (!lastProblem.isEmpty()) {
        LOG.info("Requests to Conclave succeed again.");
        lastProblem = "";
      }
    } catch (IOException e) {
      // Running executors do not depend on the masters, so an outage or an expired token does not end their work.
      if (e instanceof RejectedException rejection && allocator.isHopeless(rejection)) {
        fail(e);
      } else {
        report(e);
      }
    } catch (RuntimeException | LinkageError e) {
      fail(e);
    }
  }

  private void fail(Throwable cause) {
    if (!stopping) {
      stopping = true;
      onFailure.accept(cause);
    }
  }

  private void report(IOException e) {
    if (!e.toString().equals(lastProblem)) {
      lastProblem = e.toString();
      LOG.warn("A request to Conclave failed, and will be retried: {}", e.getMessage());
    }
  }
}
