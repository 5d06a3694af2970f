// SPDX-License-Identifier: Apache-2.0
package conclave.spark;

import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.slf4j.LoggerFactory;

/** The supported Spark versions. Cluster managers use private interfaces of Spark, which any release can change. */
final class SparkVersion {
  private static final int MAJOR = 4;
  private static final int NEWEST_TESTED_MINOR = 3;
  private static final String SUPPORTED = "Spark " + MAJOR + ".0 to " + MAJOR + "." + NEWEST_TESTED_MINOR;
  private static final Pattern VERSION = Pattern.compile("([0-9]{1,4})\\.([0-9]{1,4})");

  private SparkVersion() {}

  /** Rejects other major versions. A newer minor version usually works, so it only causes a warning. */
  static void check(String version) {
    Matcher numbers = VERSION.matcher(version);
    int major = numbers.lookingAt() ? Integer.parseInt(numbers.group(1)) : Integer.MAX_VALUE;
    if (major < MAJOR) {
      throw new UnsupportedOperationException(
          unsupported(version) + " Upgrade Spark, or run Spark 3 with --master mesos://HOST:5050 and libmesos.so.");
    }
    if (major > MAJOR) {
      throw incompatible(version, null);
    }
    if (Integer.parseInt(numbers.group(2)) > NEWEST_TESTED_MINOR) {
      LoggerFactory.getLogger(SparkVersion.class)
          .warn("Conclave's cluster manager has been tested with {}, but not with Spark {}.", SUPPORTED, version);
    }
  }

  /** The error for a Spark that lacks a class or method that this jar uses. */
  static UnsupportedOperationException incompatible(String version, LinkageError cause) {
    return new UnsupportedOperationException(
        unsupported(version) + " Use one of these versions, or the jar from a newer Conclave release.", cause);
  }

  private static String unsupported(String version) {
    return "Conclave's cluster manager cannot run on Spark " + version + ": it supports " + SUPPORTED + ".";
  }
}
