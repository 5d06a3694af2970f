// SPDX-License-Identifier: Apache-2.0
package conclave.client;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFileAttributeView;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** A file that {@code conclave login} has saved. src/cli/client/login_file.h defines the format. */
record Login(Path file, Connection connection) {
  private static final Pattern HEADER = Pattern.compile("masters (\\S+)\\s+token ([!-~]+)(?:\\s+cluster (\\S+))?");
  private static final String PEM_BEGIN = "-----BEGIN CERTIFICATE-----";

  /** Symbolic links are resolved, so that a later {@code conclave context use} does not affect this login. */
  static Login read(Path path) throws IOException {
    Path file = path.toRealPath();
    PosixFileAttributeView view = Files.getFileAttributeView(file, PosixFileAttributeView.class);
    if (view != null && !PosixFilePermissions.toString(view.readAttributes().permissions()).endsWith("------")) {
      throw new IOException(
          file + " contains an API token but is readable by other users: restrict access with chmod 600");
    }
    try {
      return new Login(file, parse(Files.readString(file, StandardCharsets.ISO_8859_1)));
    } catch (IllegalArgumentException e) {
      throw new IOException(file + " is corrupt: run conclave logout and log in again", e);
    }
  }

  static Connection parse(String text) {
    Matcher header = HEADER.matcher(text);
    if (!header.lookingAt()) {
      throw new IllegalArgumentException("the masters or the token are missing");
    }
    int pem = text.indexOf(PEM_BEGIN);
    String cluster = header.group(3) == null ? "" : header.group(3);
    return new Connection(
        Addresses.parse(header.group(1)), true, header.group(2), pem < 0 ? "" : text.substring(pem), cluster);
  }

  /** Returns the file's current content if that is known to be for the same cluster, and the original otherwise. */
  Connection latest() {
    try {
      Connection current = read(file).connection;
      return !current.cluster().isEmpty() && current.cluster().equals(connection.cluster()) ? current : connection;
    } catch (IOException e) {
      return connection; // Logging out does not end a running application.
    }
  }
}
