// SPDX-License-Identifier: Apache-2.0
package conclave.client;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.fasterxml.jackson.databind.JsonNode;
import java.io.IOException;
import java.net.URLEncoder;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Creates and tracks batches that all have the same name and definition. Not thread-safe. */
public final class HttpBatches implements Batches {
  private static final Logger LOG = LoggerFactory.getLogger(HttpBatches.class);
  private static final int PAGE_SIZE = 1000;
  private static final Set<String> LEVEL_6_KEYS = Set.of("elastic", "identity");

  private final ApiClient api;
  private final String name;
  private Map<String, Object> definition;

  public HttpBatches(ApiClient api, String name, Map<String, Object> definition) {
    this.api = api;
    this.name = name;
    this.definition = definition;
  }

  @Override
  public long create(String key) throws IOException {
    try {
      return create(key, definition);
    } catch (RejectedException e) {
      // Masters of release 0.5 reject unknown keys with 400, and newer ones reject them until the level is raised.
      Map<String, Object> older = new HashMap<>(definition);
      boolean mayBeOlderCluster = e.status() == 400 || e.code().equals("LEVEL_TOO_LOW");
      if (!mayBeOlderCluster || !older.keySet().removeAll(LEVEL_6_KEYS)) {
        throw e;
      }
      long number = create(key, older);
      LOG.warn("The cluster is below feature level 6, so executors will not yield to other roles' fair shares.");
      definition = older;
      return number;
    }
  }

  private long create(String key, Map<String, Object> keys) throws IOException {
    Map<String, Object> body = new HashMap<>(keys);
    body.put("name", name);
    body.put("key", key);
    return api.send("POST", "batches", body).required("number").asLong();
  }

  @Override
  public Map<Long, State> active() throws IOException {
    String query = "batches?state=active&name=" + URLEncoder.encode(name, UTF_8) + "&limit=" + PAGE_SIZE;
    Map<Long, State> states = new HashMap<>();
    for (int offset = 0; ; offset += PAGE_SIZE) {
      JsonNode page = api.send("GET", query + "&offset=" + offset, null).path("batches");
      page.forEach(batch -> states.put(batch.path("number").asLong(), state(batch)));
      if (page.size() < PAGE_SIZE) {
        return states;
      }
    }
  }

  private static State state(JsonNode batch) {
    if (batch.path("state").asText().equals("cancelling")) {
      return State.CANCELLING;
    }
    if (batch.path("running").asInt() == 0) {
      return State.WAITING;
    }
    return batch.path("notice").asText().equals("drain") ? State.DRAINING : State.RUNNING;
  }

  @Override
  public Optional<End> end(long number) throws IOException {
    try {
      JsonNode batch = api.send("GET", "batches/" + number + "?brief=1", null);
      if (!batch.path("ended").asBoolean()) {
        return Optional.empty();
      }
      return Optional.of(switch (batch.path("state").asText()) {
        case "succeeded" -> new End(Outcome.SUCCEEDED, 0, "exit status 0", "");
        case "failed" -> failure(api.send("GET", "batches/" + number + "/tasks/1", null));
        default -> new End(Outcome.INTERRUPTED, -1, "its batch was canceled", "");
      });
    } catch (RejectedException e) {
      if (e.status() != 404) {
        throw e;
      }
      return Optional.of(new End(Outcome.INTERRUPTED, -1, "its batch no longer exists", ""));
    }
  }

  private static End failure(JsonNode task) {
    Outcome outcome = switch (task.path("cause_code").asText()) {
      case "PREEMPTED" -> Outcome.EVICTED;
      case "LOST", "KILLED", "CANCELLED" -> Outcome.INTERRUPTED;
      default -> Outcome.FAILED;
    };
    String cause = task.path("cause").asText() + (task.has("machine") ? " on " + task.get("machine").asText() : "");
    // A task that could not start has no output, but its agent explains the failure.
    String output = task.path("output").asText().strip();
    return new End(
        outcome, task.path("exit_status").asInt(-1), cause, output.isEmpty() ? task.path("message").asText() : output);
  }

  @Override
  public Delay why(long number) throws IOException {
    JsonNode why = api.send("GET", "batches/" + number + "/why", null);
    return new Delay(why.path("kind").asText(), why.path("reason").asText());
  }

  @Override
  public void cancel(long number) throws IOException {
    change("POST", "batches/" + number + "/cancel");
  }

  @Override
  public void remove(long number) throws IOException {
    change("DELETE", "batches/" + number);
  }

  /** A batch that is gone, or whose state rules out the change, needs no change. */
  private void change(String method, String path) throws IOException {
    try {
      api.send(method, path, Map.of());
    } catch (RejectedException e) {
      if (e.status() != 404 && e.status() != 409) {
        throw e;
      }
    }
  }
}
