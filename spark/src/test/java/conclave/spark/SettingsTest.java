// SPDX-License-Identifier: Apache-2.0
package conclave.spark;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import conclave.spark.Settings.Key;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class SettingsTest {
  @Test
  void rejectsUnknownKeysAndInvalidValues() {
    assertThrows(IllegalArgumentException.class, () -> new Settings(Map.of("spark.conclave.rol", "etl")));
    Settings settings =
        new Settings(Map.of("spark.conclave.elastic", "no", "spark.conclave.priority", "11", "spark.other", "1"));
    assertThrows(IllegalArgumentException.class, () -> settings.flag(Key.ELASTIC, true));
    assertThrows(IllegalArgumentException.class, () -> settings.number(Key.PRIORITY, 0, -10, 10));
    assertEquals(11, settings.number(Key.PRIORITY, 0, 0, 11));
  }

  @Test
  void acceptsOnlySpark4() {
    for (String version : List.of("4.0.0", "4.3.0", "4.10.0-preview1")) {
      SparkVersion.check(version);
    }
    for (String version : List.of("3.5.10", "5.0.0", "<unknown>")) {
      assertThrows(UnsupportedOperationException.class, () -> SparkVersion.check(version));
    }
  }

  @Test
  void parsesSecretsAsTheCliDoes() {
    assertEquals(Map.of("source", "s3"), ExecutorDefinition.secret("s3"));
    assertEquals(Map.of("source", "s3", "x-variable", "KEY"), ExecutorDefinition.secret("s3:KEY"));
    assertEquals(Map.of("source", "s3", "target", "/etc/s3"), ExecutorDefinition.secret("s3:/etc/s3"));
  }

  @Test
  void javaOptionsSurviveTheShell() throws IOException {
    String words = ExecutorEnvironment.shellWords(List.of("a b", "it's", "$(false) \"*\" \\", "-Did={{EXECUTOR_ID}}"));
    ProcessBuilder shell = new ProcessBuilder("sh", "-c", "eval \"set -- $WORDS\"; printf '<%s>' \"$@\"");
    shell.environment().putAll(Map.of("WORDS", words, "CONCLAVE_BATCH", "7"));
    String output = new String(shell.start().getInputStream().readAllBytes(), StandardCharsets.UTF_8);
    assertEquals("<a b><it's><$(false) \"*\" \\><-Did=7>", output);
  }
}
