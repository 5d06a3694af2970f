// SPDX-License-Identifier: Apache-2.0
package conclave.spark;

import conclave.client.Batches;
import java.io.IOException;
import java.time.Duration;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.LongSupplier;

/** Explains why an executor is waiting, once for each kind of reason. Spark itself cannot know. Not thread-safe. */
final class DelayReporter {
  static final Duration INTERVAL = Duration.ofSeconds(10);

  private final Batches batches;
  private final Consumer<String> log;
  private final LongSupplier nanoClock;
  private Optional<Long> watched = Optional.empty();
  private long nextCheck;
  private String reportedKind = "";

  DelayReporter(Batches batches, Consumer<String> log, LongSupplier nanoClock) {
    this.batches = batches;
    this.log = log;
    this.nanoClock = nanoClock;
  }

  void update(Optional<Long> oldestWaiting) throws IOException {
    long now = nanoClock.getAsLong();
    if (!oldestWaiting.equals(watched)) {
      watched = oldestWaiting;
      nextCheck = now + INTERVAL.toNanos();
    }
    if (watched.isEmpty()) {
      reportedKind = "";
    } else if (now - nextCheck >= 0) {
      nextCheck = now + INTERVAL.toNanos();
      Batches.Delay delay = batches.why(watched.get());
      if (!delay.kind().equals(reportedKind) && !delay.kind().equals("none")) {
        reportedKind = delay.kind();
        log.accept("Executor %s is waiting (see conclave batch why %1$s): %s"
            .formatted(watched.get(), delay.reason()));
      }
    }
  }
}
