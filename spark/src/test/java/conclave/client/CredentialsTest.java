// SPDX-License-Identifier: Apache-2.0
package conclave.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.security.cert.CertificateException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class CredentialsTest {
  private static final String CLUSTER = "a".repeat(32);
  private static final String PEM = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";

  @TempDir Path config;
  private final Map<String, String> environment = new HashMap<>();

  /** Saves a context and makes it the current one. */
  private Path logIn(String name, String masters, String token, String cluster) throws IOException {
    Path file = Files.createDirectories(config.resolve("conclave/contexts/" + name)).resolve("login");
    Files.writeString(file, "masters " + masters + "\ntoken " + token + "\ncluster " + cluster + "\n" + PEM);
    Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rw-------"));
    Files.deleteIfExists(config.resolve("conclave/login"));
    Files.createSymbolicLink(config.resolve("conclave/login"), file);
    return file;
  }

  private Credentials.Found find(String masters, String context) throws IOException {
    environment.put("XDG_CONFIG_HOME", config.toString());
    return new Credentials(environment).find(masters, context);
  }

  private String token(String masters, String context) throws IOException {
    return find(masters, context).source().read().token();
  }

  @Test
  void aLoginProvidesEverything() throws IOException {
    assertThrows(IOException.class, () -> find("", ""));
    logIn("one", "m1:5050,m2:5050", "secret", CLUSTER);
    Connection connection = find("m2", "").source().read();
    assertEquals(new Connection(List.of("m2:5050", "m1:5050"), true, "secret", PEM, CLUSTER), connection);
    assertFalse(connection.toString().contains("secret"));
  }

  @Test
  void aSavedTokenIsUsedOnlyForItsOwnMasters() throws IOException {
    logIn("one", "m1:5050", "first", CLUSTER);
    logIn("two", "m2:5050", "second", "b".repeat(32));
    assertEquals(List.of("second", "first", ""), List.of(token("", ""), token("m1", ""), token("other", "")));
    environment.put("CONCLAVE_TOKEN", "variable");
    assertEquals(List.of("variable", "first"), List.of(token("", ""), token("", "one")));
    assertThrows(IOException.class, () -> find("", "three"));
  }

  @Test
  void anApplicationFollowsANewTokenButNeverAnotherCluster() throws IOException {
    logIn("one", "m1:5050", "first", CLUSTER);
    Connection.Source source = find("", "").source();
    logIn("one", "m1:5050", "renewed", CLUSTER);
    logIn("two", "m2:5050", "second", "b".repeat(32));
    assertEquals("renewed", source.read().token());
    logIn("one", "m1:5050", "recreated", "c".repeat(32));
    assertEquals(CLUSTER, source.read().cluster());
  }

  @Test
  void rejectsALoginThatOthersCanRead() throws IOException {
    Files.setPosixFilePermissions(logIn("one", "m1", "first", CLUSTER), PosixFilePermissions.fromString("rw-r-----"));
    assertThrows(IOException.class, () -> find("", ""));
  }

  @Test
  void aJobUsesItsIdentityUnlessTheUserHasACredential() throws IOException {
    environment.put("CONCLAVE_JOB_MASTERS", "m1:5050");
    environment.put("CONCLAVE_JOB_TOKEN_FILE", Files.writeString(config.resolve("token"), "job\n").toString());
    assertTrue(find("", "").isJob());
    assertEquals(List.of("job", "job", ""), List.of(token("", ""), token("m1", ""), token("other", "")));
    environment.put("CONCLAVE_TOKEN", "own");
    assertFalse(find("", "").isJob());
    assertEquals("own", token("", ""));
  }

  @Test
  void parsesAddresses() {
    assertEquals(List.of("a:5050", "b:1", "[::1]:5050"), Addresses.parse("a, https://b:1/,[::1]"));
    for (String list : List.of("", "a,", "a:0", "a:99999", "a/b", "u@a", "a b", "zk://a/mesos")) {
      assertThrows(IllegalArgumentException.class, () -> Addresses.parse(list), list);
    }
  }

  @Test
  void aDamagedLoginIsParsedOrRejectedWithoutRevealingItsToken() {
    Random random = new Random(1);
    for (int round = 0; round < 5000; round++) {
      StringBuilder text = new StringBuilder("masters a:1,[::1]:2\ntoken secret\ncluster " + CLUSTER + "\n" + PEM);
      text.setCharAt(random.nextInt(40), (char) random.nextInt(256));
      try {
        assertFalse(Login.parse(text.toString()).masters().isEmpty());
      } catch (IllegalArgumentException e) {
        assertFalse(e.getMessage().contains("secret"));
      }
    }
  }

  @Test
  void trustsOnlyMastersOfTheSameCluster() throws CertificateException {
    List<?> master = List.of(6, "conclave://" + CLUSTER + "/master/1");
    List<?> agent = List.of(6, "conclave://" + CLUSTER + "/agent/master");
    MasterTrustManager.checkIdentity(List.of(List.of(7, "10.0.0.1"), master), CLUSTER);
    MasterTrustManager.checkIdentity(List.of(master), "");
    assertThrows(CertificateException.class, () -> MasterTrustManager.checkIdentity(List.of(master), "b".repeat(32)));
    assertThrows(CertificateException.class, () -> MasterTrustManager.checkIdentity(List.of(agent), ""));
    assertThrows(CertificateException.class, () -> MasterTrustManager.checkIdentity(List.of(master, agent), ""));
    assertThrows(CertificateException.class, () -> MasterTrustManager.checkIdentity(null, ""));
  }
}
