// SPDX-License-Identifier: Apache-2.0
package conclave.spark;

import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;

/** The {@code spark.conclave.*} settings, which docs/reference/SPARK.md describes. */
final class Settings {
  private static final String PREFIX = "spark.conclave.";

  enum Key {
    CONTEXT("context"),
    ROLE("role"),
    USER("user"),
    PRIORITY("priority"),
    ELASTIC("elastic"),
    IMAGE("image"),
    PULL_SECRET("image.pullSecret"),
    HOME("executor.home"),
    DISK("executor.disk"),
    VOLUMES("executor.volumes"),
    SECRETS("executor.secrets"),
    CONSTRAINTS("executor.constraints"),
    GRACE_PERIOD("executor.gracePeriod"),
    MAX_PENDING("maxPendingExecutors");

    private final String name;

    Key(String suffix) {
      name = PREFIX + suffix;
    }

    @Override
    public String toString() {
      return name;
    }
  }

  private final Map<String, String> values;

  /** Rejects unknown keys, because a mistyped role or constraint would otherwise be ignored. */
  Settings(Map<String, String> conf) {
    List<String> known = Arrays.stream(Key.values()).map(Key::toString).toList();
    String unknown = conf.keySet().stream()
        .filter(key -> key.startsWith(PREFIX) && !known.contains(key))
        .sorted()
        .collect(Collectors.joining(", "));
    if (!unknown.isEmpty()) {
      throw new IllegalArgumentException("unknown setting " + unknown + ": use one of " + String.join(", ", known));
    }
    values = Map.copyOf(conf);
  }

  Optional<String> text(Key key) {
    return Optional.ofNullable(values.get(key.name)).map(String::strip).filter(value -> !value.isEmpty());
  }

  List<String> list(Key key, String separator) {
    return text(key).stream()
        .flatMap(value -> Arrays.stream(value.split(separator)))
        .map(String::strip)
        .filter(item -> !item.isEmpty())
        .toList();
  }

  boolean flag(Key key, boolean fallback) {
    String value = text(key).orElse(Boolean.toString(fallback));
    if (!value.equalsIgnoreCase("true") && !value.equalsIgnoreCase("false")) {
      throw invalid(key, value, "true or false");
    }
    return Boolean.parseBoolean(value);
  }

  int number(Key key, int fallback, int min, int max) {
    String value = text(key).orElse(Integer.toString(fallback));
    if (!value.matches("-?[0-9]{1,9}") || Integer.parseInt(value) < min || Integer.parseInt(value) > max) {
      throw invalid(key, value, "an integer from " + min + " to " + max);
    }
    return Integer.parseInt(value);
  }

  private static IllegalArgumentException invalid(Key key, String value, String expected) {
    return new IllegalArgumentException("invalid value '" + value + "' for " + key + ": expected " + expected);
  }
}
