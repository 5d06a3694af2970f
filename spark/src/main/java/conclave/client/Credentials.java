// SPDX-License-Identifier: Apache-2.0
package conclave.client;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * Finds the cluster and the credentials in the same places as the CLI: environment variables, then saved logins, then
 * the identity of the job in which this process runs. A saved token is used only for the masters that it belongs to.
 */
public final class Credentials {
  private final Map<String, String> environment;

  public Credentials(Map<String, String> environment) {
    this.environment = environment;
  }

  /**
   * The result of a search.
   *
   * @param isJob whether requests are made with the identity of the enclosing job
   */
  public record Found(Connection.Source source, boolean isJob) {}

  /**
   * Selects the credentials.
   *
   * @param masters the masters that the user has named, or an empty string
   * @param context the name of a saved login, which takes precedence over all variables, or an empty string
   */
  public Found find(String masters, String context) throws IOException {
    if (!context.isEmpty()) {
      Login login = namedLogin(context);
      return new Found(new Credentials(Map.of()).combine(masters, login::latest), false);
    }
    String named = masters.isEmpty() ? variable("CONCLAVE_MASTERS") : masters;
    Optional<Login> login = named.isEmpty() ? currentLogin() : loginFor(Addresses.parse(named));
    if (login.isPresent()) {
      return new Found(combine(named, login.get()::latest), false);
    }
    String jobMasters = variable("CONCLAVE_JOB_MASTERS");
    if (!jobMasters.isEmpty() && (named.isEmpty() || overlap(Addresses.parse(named), Addresses.parse(jobMasters)))) {
      return new Found(combine(named, this::jobConnection), variable("CONCLAVE_TOKEN").isEmpty());
    }
    if (named.isEmpty()) {
      throw new IOException("no cluster is selected: run conclave login, add the masters to the URL as in "
          + "spark+conclave://HOST, or submit the driver with conclave batch run --identity submit");
    }
    return new Found(combine(named, () -> new Connection(List.of(), false, "", "", "")), false);
  }

  /** Applies the named masters and the variables to a saved connection. */
  private Connection.Source combine(String named, Connection.Source saved) {
    return () -> {
      Connection base = saved.read();
      // The named masters come first, and the saved ones keep the application running if those fail.
      Stream<String> first = named.isEmpty() ? Stream.empty() : Addresses.parse(named).stream();
      List<String> masters = Stream.concat(first, base.masters().stream()).distinct().toList();
      String token = variable("CONCLAVE_TOKEN").isEmpty() ? base.token() : variable("CONCLAVE_TOKEN");
      String ca = variable("CONCLAVE_CA").isEmpty() ? base.ca() : fileNamedBy("CONCLAVE_CA");
      return new Connection(masters, base.https() || named.contains("https://"), token, ca, base.cluster());
    };
  }

  private Connection jobConnection() throws IOException {
    String current = fileNamedBy("CONCLAVE_JOB_MASTERS_FILE");
    List<String> masters = Addresses.parse(current.isEmpty() ? variable("CONCLAVE_JOB_MASTERS") : current);
    return new Connection(
        masters, false, fileNamedBy("CONCLAVE_JOB_TOKEN_FILE"), fileNamedBy("CONCLAVE_JOB_CA_FILE"), "");
  }

  private Optional<Login> currentLogin() throws IOException {
    if (!variable("CONCLAVE_CONTEXT").isEmpty()) {
      return Optional.of(namedLogin(variable("CONCLAVE_CONTEXT")));
    }
    Path file = directory().resolve("login");
    return Files.exists(file) ? Optional.of(Login.read(file)) : Optional.empty();
  }

  private Login namedLogin(String name) throws IOException {
    Path file = directory().resolve("contexts").resolve(name).resolve("login");
    Path legacy = directory().resolve("login"); // Clients without contexts write a regular file here.
    if (name.equals("default") && Files.exists(legacy) && !Files.isSymbolicLink(legacy)) {
      return Login.read(legacy);
    }
    if (!Files.exists(file)) {
      throw new IOException("context '" + name + "' does not exist: run conclave context ls to list your contexts");
    }
    return Login.read(file);
  }

  /** Returns the current login if it lists one of the masters, and otherwise the only login that does. */
  private Optional<Login> loginFor(List<String> masters) throws IOException {
    Optional<Login> current = currentLogin().filter(login -> overlap(login.connection().masters(), masters));
    Path contexts = directory().resolve("contexts");
    if (current.isPresent() || !Files.isDirectory(contexts)) {
      return current;
    }
    List<Login> matches = new ArrayList<>();
    try (Stream<Path> entries = Files.list(contexts)) {
      for (Path entry : entries.toList()) {
        readIfUsable(entry.resolve("login"))
            .filter(login -> overlap(login.connection().masters(), masters))
            .ifPresent(matches::add);
      }
    }
    if (matches.size() > 1) {
      throw new IOException("several saved logins list these masters: select one with CONCLAVE_CONTEXT");
    }
    return matches.stream().findFirst();
  }

  /** A damaged login for another cluster is no reason to fail. */
  private static Optional<Login> readIfUsable(Path file) {
    try {
      return Optional.of(Login.read(file));
    } catch (IOException e) {
      return Optional.empty();
    }
  }

  private static boolean overlap(List<String> some, List<String> others) {
    return !Collections.disjoint(some, others);
  }

  private Path directory() {
    String config = variable("XDG_CONFIG_HOME");
    String home = variable("HOME").isEmpty() ? System.getProperty("user.home") : variable("HOME");
    return config.isEmpty() ? Path.of(home, ".config", "conclave") : Path.of(config, "conclave");
  }

  private String fileNamedBy(String name) throws IOException {
    try {
      return variable(name).isEmpty() ? "" : Files.readString(Path.of(variable(name))).strip();
    } catch (IOException e) {
      throw new IOException("cannot read " + variable(name) + ", which " + name + " names: " + e, e);
    }
  }

  private String variable(String name) {
    return environment.getOrDefault(name, "");
  }
}
