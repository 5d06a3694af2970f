// SPDX-License-Identifier: Apache-2.0
package conclave.spark;

import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.apache.spark.SparkConf;
import org.apache.spark.resource.ExecutorResourceRequest;
import org.apache.spark.resource.ResourceProfile;
import scala.jdk.javaapi.CollectionConverters;

/**
 * The size of one executor. Memory is calculated as on YARN and Kubernetes.
 *
 * @param memoryMiB the heap, the overhead, off-heap memory and PySpark's memory
 * @param custom the amounts of other resources, by their names in Conclave
 * @param undiscoveredGpus the number of GPUs, unless the user has a discovery script for them
 */
record ExecutorResources(int cores, long heapMiB, long memoryMiB, Map<String, Long> custom, long undiscoveredGpus) {
  private static final String GPU = "gpu";

  static ExecutorResources of(SparkConf conf, ResourceProfile profile) {
    long heap = conf.getSizeAsMb("spark.executor.memory", "1g");
    long defaultOverhead = Math.max(
        (long) (heap * conf.getDouble("spark.executor.memoryOverheadFactor", 0.1)),
        conf.getSizeAsMb("spark.executor.minMemoryOverhead", "384m"));
    Map<String, ExecutorResourceRequest> requests = profile.executorResourcesJMap();
    long memory = heap
        + amount(requests, ResourceProfile.OVERHEAD_MEM(), defaultOverhead)
        + amount(requests, ResourceProfile.OFFHEAP_MEM(), 0)
        + amount(requests, ResourceProfile.PYSPARK_MEM(), 0);
    Map<String, Long> custom = new TreeMap<>();
    CollectionConverters.asJava(profile.getCustomExecutorResources())
        .forEach((name, request) -> custom.put(name.equals(GPU) ? "gpus" : name, request.amount()));
    ExecutorResourceRequest gpus = requests.get(GPU);
    long undiscoveredGpus = gpus != null && gpus.discoveryScript().isEmpty() ? gpus.amount() : 0;
    return new ExecutorResources(conf.getInt("spark.executor.cores", 1), heap, memory, custom, undiscoveredGpus);
  }

  private static long amount(Map<String, ExecutorResourceRequest> requests, String name, long fallback) {
    return requests.containsKey(name) ? requests.get(name).amount() : fallback;
  }

  /** The resources in Conclave's syntax, such as {@code cpus:1;mem:1408;gpus:2}. */
  String asList() {
    StringBuilder list = new StringBuilder("cpus:" + cores + ";mem:" + memoryMiB);
    custom.forEach((name, amount) -> list.append(';').append(name).append(':').append(amount));
    return list.toString();
  }

  /** The content of Spark's resources file. A task sees only its own GPUs, which CUDA numbers from 0. */
  String allocations() {
    if (undiscoveredGpus == 0) {
      return "[]";
    }
    String addresses =
        IntStream.range(0, (int) undiscoveredGpus).mapToObj(i -> "\"" + i + "\"").collect(Collectors.joining(","));
    return """
        [{"id":{"componentName":"spark.executor","resourceName":"gpu"},"addresses":[%s]}]""".formatted(addresses);
  }
}
