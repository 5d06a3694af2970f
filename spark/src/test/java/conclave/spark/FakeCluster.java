// SPDX-License-Identifier: Apache-2.0
package conclave.spark;

import conclave.client.Batches;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;

/** The masters and Spark's scheduler, as the allocator sees them. */
final class FakeCluster implements Batches, Driver {
  final Map<Long, State> states = new TreeMap<>();
  final Map<Long, End> ends = new TreeMap<>();
  /** Whether each registered executor accepts tasks. */
  final Map<Long, Boolean> registered = new HashMap<>();
  final List<String> calls = new ArrayList<>();
  boolean losesResponses;
  IOException failure;
  Delay delay = new Delay("full", "the machines are full");
  private final Map<String, Long> keys = new HashMap<>();

  void register(long... ids) {
    for (long id : ids) {
      states.put(id, State.RUNNING);
      registered.put(id, true);
    }
  }

  void finish(long id, Outcome outcome) {
    states.remove(id);
    ends.put(id, new End(outcome, 0, "", ""));
  }

  @Override
  public long create(String key) throws IOException {
    if (failure != null) {
      throw failure;
    }
    if (keys.putIfAbsent(key, keys.size() + 1L) == null) {
      states.put(keys.get(key), State.WAITING);
    }
    if (losesResponses) {
      throw new IOException("the leader has changed");
    }
    return keys.get(key);
  }

  @Override
  public Map<Long, State> active() {
    return Map.copyOf(states);
  }

  @Override
  public Optional<End> end(long number) {
    return Optional.ofNullable(ends.get(number));
  }

  @Override
  public Delay why(long number) {
    return delay;
  }

  @Override
  public void cancel(long number) {
    calls.add("cancel " + number);
    finish(number, Outcome.INTERRUPTED);
  }

  @Override
  public void remove(long number) {
    ends.remove(number);
  }

  @Override
  public Set<Long> executors() {
    return Set.copyOf(registered.keySet());
  }

  @Override
  public boolean isActive(long executor) {
    return registered.getOrDefault(executor, false);
  }

  @Override
  public void decommission(long executor, String reason) {
    calls.add("decommission " + executor);
    registered.put(executor, false);
  }

  @Override
  public void ended(long executor, End end) {
    calls.add(end.outcome() + " " + executor);
    registered.remove(executor);
  }

  @Override
  public void dismiss(long executor) {
    calls.add("dismiss " + executor);
    registered.remove(executor);
  }
}
