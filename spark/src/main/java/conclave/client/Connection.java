// SPDX-License-Identifier: Apache-2.0
package conclave.client;

import java.io.IOException;
import java.util.List;

/**
 * The masters of a cluster and the credentials for them. A missing value is an empty string.
 *
 * @param masters addresses as {@code HOST:PORT}
 * @param https whether to use TLS even without a token or a CA
 * @param token the API token
 * @param ca the CA certificates in PEM format; without them, the JVM's trust store applies
 * @param cluster the cluster ID that a master's certificate must contain
 */
public record Connection(List<String> masters, boolean https, String token, String ca, String cluster) {
  /** Reads the current connection. Masters, tokens and CAs can all be replaced while an application runs. */
  public interface Source {
    Connection read() throws IOException;
  }

  /** A token is never sent without TLS. */
  boolean usesTls() {
    return https || !token.isEmpty() || !ca.isEmpty();
  }

  /** Omits the token, so that it cannot reach a log. */
  @Override
  public String toString() {
    return String.join(",", masters);
  }
}
