// SPDX-License-Identifier: Apache-2.0
package conclave.spark;

import conclave.client.Batches;
import java.util.Set;

/** What the allocator needs from Spark's scheduler. Executor IDs are batch numbers. */
interface Driver {
  /** The executors that are registered. */
  Set<Long> executors();

  /** Whether a registered executor accepts tasks, as opposed to being decommissioned, killed or disconnected. */
  boolean isActive(long executor);

  /** Asks an executor to finish its tasks, migrate its blocks and exit. */
  void decommission(long executor, String reason);

  /** Reports that an executor's batch has ended. The executor may never have registered. */
  void ended(long executor, Batches.End end);

  /** Stops a registered executor that has no active batch. */
  void dismiss(long executor);
}
