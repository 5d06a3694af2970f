// SPDX-License-Identifier: Apache-2.0
package conclave.spark;

import conclave.spark.Settings.Key;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
import org.apache.spark.SparkConf;
import org.apache.spark.SparkContext;

/** Builds the definition of the batch that runs one executor (docs/reference/BATCHES-API.md). */
final class ExecutorDefinition {
  private static final int MAX_PRIORITY = 1_000_000;

  private ExecutorDefinition() {}

  /** If {@code isJob} is set, the masters give the batch the role and the user of the driver's own job. */
  static Map<String, Object> of(SparkContext sc, String appId, Settings settings, boolean isJob) throws IOException {
    ExecutorResources resources = ExecutorResources.of(sc.conf(), sc.resourceProfileManager().defaultResourceProfile());
    Map<String, Object> task = new HashMap<>();
    task.put("environment", ExecutorEnvironment.of(sc, appId, settings, resources));
    task.put("deploy", deploy(settings, resources));
    task.put("ports", List.of("blocks"));
    addCommand(task, settings);
    addStopRules(task, sc.conf(), settings);
    addMounts(task, settings);

    Optional<String> jobRole = Optional.ofNullable(System.getenv("MESOS_ALLOCATION_ROLE")).filter(role -> isJob);
    settings.text(Key.ROLE).or(() -> jobRole).ifPresent(role -> task.put("x-role", role));
    if (!isJob && !task.containsKey("image")) {
      task.put("user", System.getProperty("user.name"));
    }
    settings.text(Key.USER).ifPresent(user -> task.put("user", user));

    return Map.of(
        "task", task,
        // Spark never accepts an executor ID twice, so the driver replaces lost executors itself.
        "no_requeue", true,
        "elastic", settings.flag(Key.ELASTIC, true),
        // Executors do not use the API, even if their role gives jobs an identity by default.
        "identity", "none",
        "priority", settings.number(Key.PRIORITY, 0, -MAX_PRIORITY, MAX_PRIORITY));
  }

  private static Map<String, Object> deploy(Settings settings, ExecutorResources resources) {
    String disk = settings.text(Key.DISK).map(size -> ";disk:" + size).orElse("");
    return Map.of(
        "resources", Map.of("reservations", Map.of("x-resources", resources.asList() + disk)),
        "placement", Map.of("constraints", settings.list(Key.CONSTRAINTS, ";")));
  }

  private static void addCommand(Map<String, Object> task, Settings settings) throws IOException {
    // Listings show only the beginning of a command, which the comment makes recognizable.
    List<String> command = List.of("/bin/sh", "-c", "# Spark executor\n" + script());
    settings.text(Key.IMAGE).ifPresent(image -> task.put("image", image));
    settings.text(Key.PULL_SECRET).ifPresent(secret -> task.put("x-pull-secret", secret));
    task.put(task.containsKey("image") ? "entrypoint" : "command", command);
  }

  private static String script() throws IOException {
    try (InputStream input = ExecutorDefinition.class.getResourceAsStream("executor.sh")) {
      return new String(input.readAllBytes(), StandardCharsets.UTF_8).lines()
          .filter(line -> !line.isEmpty() && !line.startsWith("#"))
          .collect(Collectors.joining("\n"));
    }
  }

  private static void addStopRules(Map<String, Object> task, SparkConf conf, Settings settings) {
    if (SparkDefaults.decommissions(conf)) {
      task.put("stop_signal", "SIG" + conf.get("spark.executor.decommission.signal", "PWR"));
    }
    task.put("stop_grace_period", settings.text(Key.GRACE_PERIOD).orElse("30s"));
    // Only the JVM handles the signal. It would kill the Python workers that are finishing their tasks.
    task.put("x-stop-scope", "first");
  }

  private static void addMounts(Map<String, Object> task, Settings settings) {
    task.put("volumes", settings.list(Key.VOLUMES, ","));
    task.put("secrets", settings.list(Key.SECRETS, ",").stream().map(ExecutorDefinition::secret).toList());
  }

  /** Parses NAME, NAME:/PATH or NAME:VARIABLE, as {@code conclave batch run --secret} does. */
  static Map<String, String> secret(String text) {
    String[] parts = text.split(":", 2);
    if (parts.length == 1) {
      return Map.of("source", text);
    }
    return Map.of("source", parts[0], parts[1].contains("/") ? "target" : "x-variable", parts[1]);
  }
}
