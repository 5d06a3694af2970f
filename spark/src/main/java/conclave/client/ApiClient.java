// SPDX-License-Identifier: Apache-2.0
package conclave.client;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.HttpURLConnection;
import java.net.Proxy;
import java.net.URI;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Objects;
import javax.net.ssl.HttpsURLConnection;
import javax.net.ssl.SSLSocketFactory;

/**
 * Sends requests to the first master that can serve them. Every request must be safe to repeat. Not thread-safe.
 *
 * <p>This uses HttpURLConnection because java.net.http cannot replace the host name check for a single client.
 */
public final class ApiClient {
  private static final int CONNECT_TIMEOUT_MS = 2_000;
  private static final int READ_TIMEOUT_MS = 10_000;
  private static final int MAX_RESPONSE_BYTES = 16 << 20;

  private final ObjectMapper json = new ObjectMapper();
  private final Connection.Source source;
  private Connection connection;
  private SSLSocketFactory sockets;
  private String lastMaster = "";

  public ApiClient(Connection.Source source) throws IOException {
    this.source = source;
    refresh();
  }

  /** Picks up replaced masters, tokens and CAs. Returns whether anything has changed. */
  private boolean refresh() throws IOException {
    Connection latest = source.read();
    if (latest.equals(connection)) {
      return false;
    }
    sockets = latest.ca().isEmpty() ? null : MasterTrustManager.socketFactory(latest);
    connection = latest;
    return true;
  }

  /** Sends a request for a path below /conclave/v1. {@code body} is converted to JSON, and may be null. */
  JsonNode send(String method, String path, Object body) throws IOException {
    byte[] content = body == null ? null : json.writeValueAsBytes(body);
    try {
      return sendToAny(method, path, content);
    } catch (IOException e) {
      if (!refresh()) {
        throw e;
      }
      return sendToAny(method, path, content);
    }
  }

  private JsonNode sendToAny(String method, String path, byte[] content) throws IOException {
    List<String> masters = new ArrayList<>(connection.masters());
    if (masters.remove(lastMaster)) {
      masters.add(0, lastMaster);
    }
    List<String> failures = new ArrayList<>();
    for (String master : masters) {
      try {
        JsonNode response = sendTo(master, method, path, content);
        lastMaster = master;
        return response;
      } catch (RejectedException e) {
        lastMaster = master;
        throw e;
      } catch (IOException e) {
        failures.add(master + ": " + e.getMessage());
      }
    }
    throw new IOException("no master is available (" + String.join("; ", failures) + ")");
  }

  private JsonNode sendTo(String master, String method, String path, byte[] content) throws IOException {
    HttpURLConnection http = open(master, method, path, content);
    // Followers forward requests that have credentials, and may redirect the others to the leader.
    if (http.getResponseCode() == 307 && connection.token().isEmpty()) {
      String leader = URI.create(Objects.toString(http.getHeaderField("Location"), "")).getAuthority();
      http.disconnect();
      http = open(Objects.toString(leader, master), method, path, content);
    }
    int status = http.getResponseCode();
    byte[] body;
    try (InputStream input = status < 400 ? http.getInputStream() : http.getErrorStream()) {
      body = input == null ? new byte[0] : input.readNBytes(MAX_RESPONSE_BYTES);
    }
    if (status / 100 == 2) {
      return json.readTree(body);
    }
    if (status / 100 == 4 && status != 408 && status != 429) {
      throw new RejectedException(status, Objects.toString(http.getHeaderField("Conclave-Error"), ""), message(body));
    }
    throw new IOException(message(body) + " (HTTP " + status + ")");
  }

  private HttpURLConnection open(String master, String method, String path, byte[] content) throws IOException {
    URI uri = URI.create((connection.usesTls() ? "https://" : "http://") + master + "/conclave/v1/" + path);
    HttpURLConnection http = (HttpURLConnection) uri.toURL().openConnection(Proxy.NO_PROXY);
    if (sockets != null && http instanceof HttpsURLConnection https) {
      https.setSSLSocketFactory(sockets);
      https.setHostnameVerifier((host, session) -> true); // MasterTrustManager has verified the identity.
    }
    http.setConnectTimeout(CONNECT_TIMEOUT_MS);
    http.setReadTimeout(READ_TIMEOUT_MS);
    http.setInstanceFollowRedirects(false);
    http.setRequestMethod(method);
    http.setRequestProperty("Accept", "application/json");
    if (!connection.token().isEmpty()) {
      http.setRequestProperty("Authorization", authorization(connection.token()));
    }
    if (content != null) {
      http.setRequestProperty("Content-Type", "application/json");
      http.setDoOutput(true);
      try (OutputStream output = http.getOutputStream()) {
        output.write(content);
      }
    }
    return http;
  }

  /** An imported credential has the form NAME:SECRET. */
  private static String authorization(String token) throws IOException {
    if (token.contains(":")) {
      return "Basic " + Base64.getEncoder().encodeToString(token.getBytes(UTF_8));
    }
    if (!token.matches("[!-~]+")) { // The JDK's own error would quote the token.
      throw new IOException("the API token contains white space or invalid characters");
    }
    return "Bearer " + token;
  }

  private String message(byte[] body) {
    String text = new String(body, UTF_8).strip();
    try {
      return json.readTree(body).path("error").asText(text);
    } catch (IOException e) {
      return text;
    }
  }
}
