// SPDX-License-Identifier: Apache-2.0
package conclave.spark;

import conclave.spark.Settings.Key;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.spark.SecurityManager;
import org.apache.spark.SparkConf;
import org.apache.spark.SparkContext;
import org.apache.spark.rpc.RpcEndpointAddress;
import org.apache.spark.scheduler.cluster.CoarseGrainedSchedulerBackend;
import org.apache.spark.util.Utils;
import scala.jdk.javaapi.CollectionConverters;

/**
 * The environment variables of an executor, including the input of executor.sh. Settings are never part of the command,
 * because they can contain passwords, and users with read-only access can see commands.
 */
final class ExecutorEnvironment {
  private ExecutorEnvironment() {}

  static Map<String, String> of(SparkContext sc, String appId, Settings settings, ExecutorResources resources) {
    SparkConf conf = sc.conf();
    Map<String, String> variables = new TreeMap<>();
    if (settings.text(Key.IMAGE).isEmpty()) {
      // Without an image, the default is the driver's own installation, as on a shared file system.
      variables.put("SPARK_HOME", conf.get("spark.home", System.getenv().getOrDefault("SPARK_HOME", "")));
      variables.put("SPARK_DRIVER_JAVA_HOME", System.getProperty("java.home"));
    }
    variables.putAll(CollectionConverters.asJava(sc.executorEnvs()));
    settings.text(Key.HOME).ifPresent(home -> variables.put("SPARK_HOME", home));

    SecurityManager security = sc.env().securityManager();
    if (security.isAuthenticationEnabled()) {
      variables.put(SecurityManager.ENV_AUTH_SECRET(), security.getSecretKey());
    }
    variables.putAll(CollectionConverters.asJava(security.getEnvironmentForSslRpcPasswords()));

    String driver = CoarseGrainedSchedulerBackend.ENDPOINT_NAME();
    int driverPort = Integer.parseInt(conf.get("spark.driver.port"));
    variables.put("SPARK_DRIVER_URL", new RpcEndpointAddress(conf.get("spark.driver.host"), driverPort, driver) + "");
    variables.put("SPARK_APPLICATION_ID", appId);
    variables.put("SPARK_EXECUTOR_CORES", Integer.toString(resources.cores()));
    variables.put("SPARK_EXECUTOR_RESOURCES", resources.allocations());
    variables.put("SPARK_EXECUTOR_JAVA_OPTIONS", shellWords(javaOptions(conf, appId, resources)));
    variables.put("SPARK_EXECUTOR_CLASS_PATH", conf.get("spark.executor.extraClassPath", ""));
    variables.put("SPARK_EXECUTOR_LIBRARY_PATH", conf.get("spark.executor.extraLibraryPath", ""));
    return variables;
  }

  private static List<String> javaOptions(SparkConf conf, String appId, ExecutorResources resources) {
    List<String> options = new ArrayList<>(List.of("-Xmx" + resources.heapMiB() + "m"));
    // The executor needs these settings to connect to the driver, which then sends it all others.
    Stream.of(conf.getAll())
        .filter(setting -> SparkConf.isExecutorStartupConf(setting._1()))
        .forEach(setting -> options.add("-D" + setting._1() + "=" + setting._2()));
    // SparkContext has already added the module options that Spark needs.
    String extra = conf.get("spark.executor.defaultJavaOptions", "") + " "
        + conf.get("spark.executor.extraJavaOptions", "");
    options.addAll(CollectionConverters.asJava(Utils.splitCommandString(extra.replace("{{APP_ID}}", appId))));
    return options;
  }

  /** Quotes words for {@code eval}. The executor ID is the batch number, which is known only when the task starts. */
  static String shellWords(List<String> words) {
    return words.stream()
        .map(word -> "'" + word.replace("'", "'\\''").replace("{{EXECUTOR_ID}}", "'\"$CONCLAVE_BATCH\"'") + "'")
        .collect(Collectors.joining(" "));
  }
}
