// SPDX-License-Identifier: Apache-2.0
package conclave.spark;

import org.apache.spark.SparkContext;
import org.apache.spark.scheduler.ExternalClusterManager;
import org.apache.spark.scheduler.SchedulerBackend;
import org.apache.spark.scheduler.TaskScheduler;
import org.apache.spark.scheduler.TaskSchedulerImpl;

/**
 * The entry point for master URLs of the form {@code spark+conclave://[HOST[:PORT],...]}.
 *
 * <p>spark-submit rejects unknown schemes, but accepts any URL that starts with "spark". SparkContext then offers the
 * URL to the external cluster managers, because it does not start with "spark://".
 *
 * <p>Spark loads this class to resolve any external master URL, so it must link against unsupported versions too.
 */
public final class ConclaveClusterManager implements ExternalClusterManager {
  private static final String SCHEME = "spark+conclave://";

  /** Called by ServiceLoader. */
  public ConclaveClusterManager() {}

  @Override
  public boolean canCreate(String masterUrl) {
    return masterUrl.startsWith(SCHEME);
  }

  @Override
  public TaskScheduler createTaskScheduler(SparkContext sc, String masterUrl) {
    SparkVersion.check(sc.version());
    SparkDefaults.apply(sc.conf());
    return new TaskSchedulerImpl(sc);
  }

  @Override
  public SchedulerBackend createSchedulerBackend(SparkContext sc, String masterUrl, TaskScheduler scheduler) {
    try {
      return new ConclaveSchedulerBackend((TaskSchedulerImpl) scheduler, sc, masterUrl.substring(SCHEME.length()));
    } catch (LinkageError e) {
      throw SparkVersion.incompatible(sc.version(), e);
    }
  }

  @Override
  public void initialize(TaskScheduler scheduler, SchedulerBackend backend) {
    ((TaskSchedulerImpl) scheduler).initialize(backend);
  }
}
