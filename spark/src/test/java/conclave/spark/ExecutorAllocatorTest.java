// SPDX-License-Identifier: Apache-2.0
package conclave.spark;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import conclave.client.Batches;
import conclave.client.Batches.Outcome;
import conclave.client.Batches.State;
import conclave.client.RejectedException;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.Test;

class ExecutorAllocatorTest {
  private final FakeCluster cluster = new FakeCluster();
  private long now;
  private final ExecutorAllocator allocator = new ExecutorAllocator(cluster, cluster, "app", 3, () -> now);

  private void reconcile(int target) throws IOException {
    allocator.reconcile(() -> target);
  }

  @Test
  void limitsThePendingRequests() throws IOException {
    reconcile(Integer.MAX_VALUE);
    assertEquals(3, cluster.states.size());
    cluster.register(1, 2);
    reconcile(Integer.MAX_VALUE);
    assertEquals(5, cluster.states.size());
  }

  @Test
  void withdrawsWaitingRequestsFirstAndNeverRegisteredExecutors() throws IOException {
    reconcile(3);
    cluster.register(1);
    cluster.states.put(3L, State.RUNNING);
    reconcile(2);
    assertEquals(List.of("cancel 2"), cluster.calls);
    reconcile(0);
    reconcile(0);
    assertEquals(List.of("cancel 2", "cancel 3"), cluster.calls);
    assertEquals(Map.of(), cluster.ends);
  }

  @Test
  void aLostResponseCreatesNoSecondBatchAndLeaksNone() throws IOException {
    cluster.losesResponses = true;
    assertThrows(IOException.class, () -> reconcile(1));
    assertThrows(IOException.class, () -> reconcile(1));
    assertEquals(Set.of(1L), cluster.states.keySet());
    assertFalse(allocator.isEmpty());
    cluster.losesResponses = false;
    allocator.shutDown();
    allocator.shutDown();
    assertTrue(allocator.isEmpty() && cluster.states.isEmpty());
  }

  @Test
  void decommissionsAndReplacesAnExecutorOnADrainedMachine() throws IOException {
    reconcile(1);
    cluster.states.put(1L, State.DRAINING);
    reconcile(1);
    assertEquals(List.of(), cluster.calls); // It has not registered yet.
    cluster.registered.put(1L, true);
    reconcile(1);
    now += 10 * ExecutorAllocator.EXIT_TIMEOUT.toNanos();
    reconcile(1);
    assertEquals(List.of("decommission 1"), cluster.calls);
    assertEquals(Set.of(1L, 2L), cluster.states.keySet());
  }

  @Test
  void reportsAndReplacesExecutorsThatEnd() throws IOException {
    reconcile(2);
    cluster.register(1);
    cluster.finish(1, Outcome.EVICTED);
    cluster.finish(2, Outcome.FAILED);
    reconcile(2);
    assertEquals(List.of("EVICTED 1", "FAILED 2"), cluster.calls);
    assertEquals(Set.of(2L), cluster.ends.keySet());
    assertEquals(Set.of(3L, 4L), cluster.states.keySet());
  }

  @Test
  void anIncompleteListEndsNoExecutorAndAForeignBatchIsLeftAlone() throws IOException {
    reconcile(1);
    cluster.register(1);
    cluster.states.remove(1L);
    cluster.states.put(99L, State.WAITING);
    reconcile(1);
    assertEquals(List.of(), cluster.calls);
    assertEquals(Set.of(99L), cluster.states.keySet());
  }

  @Test
  void dismissesAnExecutorWithoutABatch() throws IOException {
    cluster.registered.put(7L, true);
    reconcile(0);
    assertEquals(List.of("dismiss 7"), cluster.calls);
  }

  @Test
  void cancelsOnlyTheExecutorsThatDoNotExit() throws IOException {
    reconcile(2);
    cluster.register(1, 2);
    allocator.shutDown();
    cluster.finish(1, Outcome.SUCCEEDED);
    allocator.shutDown();
    assertEquals(List.of("SUCCEEDED 1"), cluster.calls);
    now += ExecutorAllocator.EXIT_TIMEOUT.toNanos();
    allocator.shutDown();
    assertEquals(List.of("SUCCEEDED 1", "cancel 2"), cluster.calls);
  }

  @Test
  void aRejectionIsFatalOnlyWithoutExecutors() throws IOException {
    RejectedException expired = new RejectedException(401, "", "the token has expired");
    RejectedException full = new RejectedException(409, "", "too many batches");
    cluster.failure = full;
    assertThrows(RejectedException.class, () -> reconcile(1));
    assertTrue(allocator.isHopeless(full));
    cluster.failure = null;
    reconcile(1);
    assertFalse(allocator.isHopeless(full));
    assertTrue(allocator.isHopeless(expired));
    cluster.register(1);
    assertFalse(allocator.isHopeless(expired));
  }

  @Test
  void explainsEachKindOfDelayOnce() throws IOException {
    List<String> lines = new ArrayList<>();
    DelayReporter reporter = new DelayReporter(cluster, lines::add, () -> now);
    List<Integer> counts = new ArrayList<>();
    for (String kind : List.of("starting", "full", "full", "limit")) {
      cluster.delay = new Batches.Delay(kind, kind);
      reporter.update(Optional.of(1L));
      counts.add(lines.size());
      now += DelayReporter.INTERVAL.toNanos();
    }
    assertEquals(List.of(0, 1, 1, 2), counts);
  }
}
