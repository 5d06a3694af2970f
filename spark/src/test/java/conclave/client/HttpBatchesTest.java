// SPDX-License-Identifier: Apache-2.0
package conclave.client;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;

import com.sun.net.httpserver.HttpServer;
import conclave.client.Batches.End;
import conclave.client.Batches.Outcome;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Function;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

class HttpBatchesTest {
  /** The text of a redirect is its location. */
  private record Reply(int status, String text) {}

  private final List<HttpServer> servers = new ArrayList<>();
  private final List<String> requests = new CopyOnWriteArrayList<>();

  /** Starts a mock master, whose handler receives the path and the body. Returns its address. */
  private String master(Function<String, Reply> handler) throws IOException {
    HttpServer server = HttpServer.create(new InetSocketAddress(InetAddress.getByName("127.0.0.1"), 0), 0);
    server.createContext("/", exchange -> {
      String request = exchange.getRequestURI() + " " + new String(exchange.getRequestBody().readAllBytes(), UTF_8);
      requests.add(request);
      Reply reply = handler.apply(request);
      exchange.getResponseHeaders().set("Location", reply.text());
      exchange.sendResponseHeaders(reply.status(), 0);
      exchange.getResponseBody().write(reply.text().replace('\'', '"').getBytes(UTF_8));
      exchange.close();
    });
    server.start();
    servers.add(server);
    return "127.0.0.1:" + server.getAddress().getPort();
  }

  private static Batches client(String... masters) throws IOException {
    ApiClient api = new ApiClient(() -> new Connection(List.of(masters), false, "", "", ""));
    return new HttpBatches(api, "app", Map.of("elastic", true));
  }

  @AfterEach
  void stopServers() {
    servers.forEach(server -> server.stop(0));
  }

  @Test
  void findsTheLeaderAndStaysWithTheMasterThatWorks() throws IOException {
    String leader = master(request -> new Reply(200, "{'number': 7}"));
    Batches batches = client(
        master(request -> new Reply(503, "no leader")), master(request -> new Reply(307, "//" + leader + "/x")));
    assertEquals(7, batches.create("key"));
    assertEquals(List.of(requests.get(0), requests.get(0), requests.get(0)), requests);
    batches.create("key");
    assertEquals(5, requests.size());
  }

  @Test
  void anOutageIsNotARejection() throws IOException {
    Batches batches = client(master(request -> new Reply(503, "no leader")));
    assertFalse(assertThrows(IOException.class, () -> batches.end(1)) instanceof RejectedException);
  }

  @Test
  void omitsNewerKeysForAnOlderCluster() throws IOException {
    Batches batches = client(master(
        request -> request.contains("elastic") ? new Reply(400, "unknown key") : new Reply(200, "{'number': 1}")));
    batches.create("first");
    batches.create("second");
    assertEquals(3, requests.size());
  }

  @Test
  void blamesAnExecutorOnlyForItsOwnFailure() throws IOException {
    Map<String, Outcome> outcomes = Map.of(
        "PREEMPTED", Outcome.EVICTED,
        "LOST", Outcome.INTERRUPTED,
        "KILLED", Outcome.INTERRUPTED,
        "OUT_OF_MEMORY", Outcome.FAILED,
        "NOT_STARTED", Outcome.FAILED);
    for (String code : outcomes.keySet()) {
      String task = "{'cause_code': '" + code + "', 'cause': 'why', 'machine': 'h1', 'message': 'details'}";
      Batches batches = client(master(
          request -> new Reply(200, request.contains("/tasks/1") ? task : "{'ended': true, 'state': 'failed'}")));
      assertEquals(new End(outcomes.get(code), -1, "why on h1", "details"), batches.end(1).orElseThrow());
    }
  }
}
