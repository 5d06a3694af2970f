// SPDX-License-Identifier: Apache-2.0
package conclave.client;

import java.io.IOException;
import java.util.Map;
import java.util.Optional;

/** The batch API (docs/reference/BATCHES-API.md) for batches of one task. Every call is safe to repeat. */
public interface Batches {
  /** The state of a batch that has not ended. */
  enum State {
    WAITING,
    RUNNING,
    /** The task is running, and its machine is being drained. */
    DRAINING,
    CANCELLING
  }

  /** How a batch has ended. */
  enum Outcome {
    SUCCEEDED,
    /** The task itself is at fault. */
    FAILED,
    EVICTED,
    /** The task was canceled or killed, or its machine was lost. */
    INTERRUPTED
  }

  /**
   * The end of a batch.
   *
   * @param exitStatus as a shell reports it, or -1 if it is unknown
   * @param cause a description for users
   * @param output the last lines that a failed task has printed
   */
  record End(Outcome outcome, int exitStatus, String cause, String output) {}

  /**
   * The reason why a batch is waiting.
   *
   * @param kind a stable code
   */
  record Delay(String kind, String reason) {}

  /** Returns the batch number. A second call with the same key returns the same batch. */
  long create(String key) throws IOException;

  /** Lists the batches that have not ended, by number. The result can omit a batch, and can include foreign ones. */
  Map<Long, State> active() throws IOException;

  /** Returns nothing if the batch has not ended. */
  Optional<End> end(long number) throws IOException;

  Delay why(long number) throws IOException;

  void cancel(long number) throws IOException;

  /** Removes a batch that has ended. */
  void remove(long number) throws IOException;
}
