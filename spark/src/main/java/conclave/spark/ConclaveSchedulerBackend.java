// SPDX-License-Identifier: Apache-2.0
package conclave.spark;

import conclave.client.ApiClient;
import conclave.client.Batches;
import conclave.client.Batches.Outcome;
import conclave.client.Credentials;
import conclave.client.HttpBatches;
import conclave.spark.Settings.Key;
import java.io.IOException;
import java.time.Duration;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.spark.SparkContext;
import org.apache.spark.deploy.ExecutorFailureTracker;
import org.apache.spark.resource.ResourceProfile;
import org.apache.spark.rpc.RpcAddress;
import org.apache.spark.scheduler.ExecutorDecommissionInfo;
import org.apache.spark.scheduler.ExecutorExited;
import org.apache.spark.scheduler.ExecutorKilled$;
import org.apache.spark.scheduler.ExecutorProcessLost;
import org.apache.spark.scheduler.TaskSchedulerImpl;
import org.apache.spark.scheduler.cluster.CoarseGrainedSchedulerBackend;
import org.apache.spark.scheduler.cluster.SchedulerBackendUtils;
import org.apache.spark.util.SystemClock;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import scala.Option;
import scala.Tuple2;
import scala.collection.immutable.Map;
import scala.collection.immutable.Seq;
import scala.concurrent.Future;
import scala.jdk.javaapi.CollectionConverters;

/** Connects Spark's scheduler to the {@link ExecutorAllocator}, as the Kubernetes backend does for pods. */
final class ConclaveSchedulerBackend extends CoarseGrainedSchedulerBackend {
  private static final Logger LOG = LoggerFactory.getLogger(ConclaveSchedulerBackend.class);
  /** How long the tasks of a disconnected executor wait for the masters to report why it has ended. */
  private static final Duration LOSS_REASON_TIMEOUT = Duration.ofSeconds(10);

  private final TaskSchedulerImpl scheduler;
  private final SparkContext sc;
  private final String appId;
  private final int maxExecutors;
  private final int initialExecutors;
  private final AllocationLoop loop;
  private final AtomicBoolean stopped = new AtomicBoolean();

  ConclaveSchedulerBackend(TaskSchedulerImpl scheduler, SparkContext sc, String masters) {
    super(scheduler, sc.env().rpcEnv());
    this.scheduler = scheduler;
    this.sc = sc;
    appId = "spark-" + UUID.randomUUID().toString().replace("-", "").substring(0, 16);

    // spark-submit treats this cluster manager as standalone, so it passes on --total-executor-cores.
    boolean hasCoreLimit = conf().contains("spark.cores.max");
    int cores = conf().getInt("spark.executor.cores", 1);
    maxExecutors = hasCoreLimit ? conf().getInt("spark.cores.max", 0) / cores : Integer.MAX_VALUE;
    if (maxExecutors < 1) {
      throw new IllegalArgumentException("spark.cores.max must be at least spark.executor.cores, which is " + cores);
    }
    int fallback = hasCoreLimit ? maxExecutors : SchedulerBackendUtils.DEFAULT_NUMBER_EXECUTORS();
    initialExecutors = Math.min(SchedulerBackendUtils.getInitialTargetExecutorNumber(conf(), fallback), maxExecutors);

    Settings settings = new Settings(Stream.of(conf().getAll()).collect(Collectors.toMap(Tuple2::_1, Tuple2::_2)));
    Batches batches = connect(masters, settings);
    int maxPending = settings.number(Key.MAX_PENDING, 100, 1, 10_000);
    loop = new AllocationLoop(
        new ExecutorAllocator(batches, new SparkDriver(), appId, maxPending, System::nanoTime),
        new DelayReporter(batches, LOG::warn, System::nanoTime),
        cause -> abort(explain(cause)));
  }

  private Batches connect(String masters, Settings settings) {
    try {
      var found = new Credentials(System.getenv()).find(masters, settings.text(Key.CONTEXT).orElse(""));
      var definition = ExecutorDefinition.of(sc, appId, settings, found.isJob());
      return new HttpBatches(new ApiClient(found.source()), appId, definition);
    } catch (IOException e) {
      throw explain(e);
    }
  }

  private RuntimeException explain(Throwable cause) {
    if (cause instanceof LinkageError error) {
      return SparkVersion.incompatible(sc.version(), error);
    }
    return new IllegalStateException("Cannot request executors from Conclave: " + cause.getMessage(), cause);
  }

  @Override
  public String applicationId() {
    return appId;
  }

  @Override
  public void start() {
    super.start();
    LOG.info("Starting application {}, which is also the name of its executors' batches.", appId);
    try {
      loop.start(initialExecutors);
    } catch (IOException | LinkageError e) {
      throw explain(e);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw explain(e);
    }
  }

  @Override
  public void stop() {
    if (stopped.getAndSet(true)) {
      return;
    }
    loop.beginStop();
    try {
      super.stop(); // This tells the registered executors to exit.
    } finally {
      awaitBatches();
    }
  }

  private void awaitBatches() {
    try {
      if (!loop.awaitStop()) {
        LOG.warn("Some executors may not have ended yet. To list them, run: conclave batch ls --state active");
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  /** Fails the running jobs and stops the context. Unlike System.exit, this lets a notebook show the reason. */
  private void abort(RuntimeException reason) {
    if (stopped.get()) {
      return;
    }
    LOG.error("Stopping the application.", reason);
    loop.beginStop();
    try {
      scheduler.error(reason.getMessage());
    } catch (Exception e) {
      LOG.debug("No job was running.", e);
    } finally {
      sc.stopInNewThread();
    }
  }

  @Override
  public boolean sufficientResourcesRegistered() {
    return totalRegisteredExecutors().get() >= initialExecutors * minRegisteredRatio();
  }

  /** Spark allows other resource profiles only on its built-in cluster managers, so there is at most one entry. */
  @Override
  public Future<Object> doRequestTotalExecutors(Map<ResourceProfile, Object> totals) {
    int total = CollectionConverters.asJava(totals).values().stream().mapToInt(Integer.class::cast).sum();
    loop.setTarget(Math.min(total, maxExecutors));
    return Future.successful(true);
  }

  /** Removing an executor tells it to exit. The allocator cancels its batch if it does not. */
  @Override
  public Future<Object> doKillExecutors(Seq<String> executorIds) {
    CollectionConverters.asJava(executorIds).forEach(id -> removeExecutor(id, ExecutorKilled$.MODULE$));
    return Future.successful(true);
  }

  /** The superclass calls this from its constructor, before the fields of this class are set. */
  @Override
  public DriverEndpoint createDriverEndpoint() {
    return new ConclaveDriverEndpoint();
  }

  private boolean isRegistered(String executorId) {
    return getExecutorIds().contains(executorId);
  }

  private final class ConclaveDriverEndpoint extends DriverEndpoint {
    /** Only the masters know whether the executor's tasks are to blame, so they are not failed yet. */
    @Override
    public void onDisconnected(RpcAddress address) {
      Option<String> executor = addressToExecutorId().get(address);
      if (executor.isEmpty() || !disableExecutor(executor.get())) {
        super.onDisconnected(address); // Spark already knows the reason, such as a decommissioning.
        return;
      }
      loop.wake();
      CompletableFuture.delayedExecutor(LOSS_REASON_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS).execute(() -> {
        if (!stopped.get() && isRegistered(executor.get())) {
          removeExecutor(executor.get(), new ExecutorProcessLost("The executor disconnected.", Option.empty(), true));
        }
      });
    }
  }

  /** Runs on the allocator's thread. After stop(), there is no driver endpoint to send messages to. */
  private final class SparkDriver implements Driver {
    private final ExecutorFailureTracker failures = new ExecutorFailureTracker(conf(), new SystemClock());
    private final int maxFailures = ExecutorFailureTracker.maxNumExecutorFailures(conf());

    @Override
    public Set<Long> executors() {
      return CollectionConverters.asJava(getExecutorIds()).stream().map(Long::valueOf).collect(Collectors.toSet());
    }

    @Override
    public boolean isActive(long executor) {
      return isExecutorActive(Long.toString(executor));
    }

    @Override
    public void decommission(long executor, String reason) {
      if (!stopped.get() && SparkDefaults.decommissions(conf())) {
        LOG.warn("Decommissioning executor {}, because {}.", executor, reason);
        var info = new ExecutorDecommissionInfo(reason, Option.empty());
        decommissionExecutor(Long.toString(executor), info, false, false);
      }
    }

    @Override
    public void ended(long executor, Batches.End end) {
      if (stopped.get()) {
        return;
      }
      String id = Long.toString(executor);
      String message = "Executor " + id + " has ended: " + end.cause() + ".";
      if (isRegistered(id)) {
        // Status 0 counts too: an executor that the driver has not stopped exits with it after its own errors.
        boolean causedByApp = end.outcome() == Outcome.FAILED || end.outcome() == Outcome.SUCCEEDED;
        removeExecutor(id, new ExecutorExited(end.exitStatus(), causedByApp, message));
      }
      if (end.outcome() != Outcome.FAILED) {
        LOG.info(message);
        return;
      }
      String details = message + " For its full output, run: conclave batch logs " + id + "\n" + end.output();
      LOG.warn(details);
      failures.registerExecutorFailure();
      if (failures.numFailedExecutors() > maxFailures) {
        abort(new IllegalStateException(
            "More than " + maxFailures + " executors have failed (spark.executor.maxNumFailures). " + details));
      }
    }

    @Override
    public void dismiss(long executor) {
      if (!stopped.get()) {
        String id = Long.toString(executor);
        removeExecutor(id, new ExecutorExited(-1, false, "Executor " + id + " has no active batch."));
      }
    }
  }
}
