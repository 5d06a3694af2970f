// SPDX-License-Identifier: Apache-2.0
package conclave.spark;

import org.apache.spark.SparkConf;

/** Spark's own settings that need another default on Conclave. A value that the user has set always wins. */
final class SparkDefaults {
  private static final String DECOMMISSION = "spark.decommission.enabled";
  private static final String MIGRATE_BLOCKS = "spark.storage.decommission.enabled";
  private static final String MIGRATE_SHUFFLE_BLOCKS = "spark.storage.decommission.shuffleBlocks.enabled";
  private static final String MAX_FAILURES = "spark.executor.maxNumFailures";

  private SparkDefaults() {}

  /** Must run before Spark creates its ExecutorAllocationManager, and before the first executor starts. */
  static void apply(SparkConf conf) {
    // Drains and evictions are routine, so an executor finishes its tasks and hands over its blocks before it exits.
    conf.setIfMissing(DECOMMISSION, "true");
    if (decommissions(conf)) {
      conf.setIfMissing(MIGRATE_BLOCKS, "true");
      conf.setIfMissing(MIGRATE_SHUFFLE_BLOCKS, "true");
      conf.setIfMissing("spark.storage.decommission.rddBlocks.enabled", "true");
      // An executor exits only after the next migration pass. Spark's 30 seconds would use up the grace period.
      conf.setIfMissing("spark.storage.decommission.replicationReattemptInterval", "2s");
      if (conf.getBoolean(MIGRATE_BLOCKS, false) && conf.getBoolean(MIGRATE_SHUFFLE_BLOCKS, false)) {
        // Tracking would keep idle executors for the shuffle blocks that they can migrate instead.
        conf.setIfMissing("spark.dynamicAllocation.shuffleTracking.enabled", "false");
      }
    }
    if (conf.getBoolean("spark.dynamicAllocation.enabled", false)
        && !conf.contains("spark.dynamicAllocation.maxExecutors")
        && !conf.contains(MAX_FAILURES)) {
      // Spark's limit is twice the maximum number of executors, so it would replace broken executors forever.
      conf.set(MAX_FAILURES, "20");
      conf.setIfMissing("spark.executor.failuresValidityInterval", "1h");
    }
    // An executor cannot read the sandbox of another executor on its machine.
    conf.setIfMissing("spark.shuffle.readHostLocalDisk", "false");
  }

  static boolean decommissions(SparkConf conf) {
    return conf.getBoolean(DECOMMISSION, false);
  }
}
