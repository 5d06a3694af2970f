// SPDX-License-Identifier: Apache-2.0
package conclave.client;

import java.net.URI;
import java.net.URISyntaxException;
import java.util.Arrays;
import java.util.List;

/** Parses lists of masters, which have the form {@code HOST[:PORT],...}. */
final class Addresses {
  private static final int DEFAULT_PORT = 5050;

  private Addresses() {}

  /** Returns each address as {@code HOST:PORT}. An address may also be an HTTP or HTTPS URL without a path. */
  static List<String> parse(String list) {
    return Arrays.stream(list.split(",", -1)).map(String::strip).map(Addresses::parseOne).toList();
  }

  private static String parseOne(String address) {
    String problem = "invalid master address '" + address + "': expected HOST or HOST:PORT";
    URI uri;
    try {
      uri = new URI(address.matches("https?://.*") ? address : "http://" + address);
    } catch (URISyntaxException e) {
      throw new IllegalArgumentException(problem, e);
    }
    boolean hasExtras = uri.getUserInfo() != null || uri.getQuery() != null || uri.getPath().length() > 1;
    if (uri.getHost() == null || hasExtras || uri.getPort() == 0 || uri.getPort() > 65535) {
      throw new IllegalArgumentException(problem);
    }
    return uri.getHost() + ":" + (uri.getPort() < 0 ? DEFAULT_PORT : uri.getPort());
  }
}
