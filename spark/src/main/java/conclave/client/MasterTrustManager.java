// SPDX-License-Identifier: Apache-2.0
package conclave.client;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.cert.Certificate;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.util.Collection;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLSocketFactory;
import javax.net.ssl.TrustManager;
import javax.net.ssl.TrustManagerFactory;
import javax.net.ssl.X509TrustManager;

/**
 * Accepts only the masters of one cluster. The cluster's CA also issues the certificates of agents, which must never
 * receive a user's token. As in the CLI, the identity in the certificate (src/net/tls.h) replaces the host name check.
 */
final class MasterTrustManager implements X509TrustManager {
  private static final int URI_NAME = 6; // uniformResourceIdentifier in RFC 5280
  private static final Pattern MASTER = Pattern.compile("conclave://([0-9a-f]{32})/master/[0-9]+");

  private final X509TrustManager chainVerifier;
  private final String cluster;

  private MasterTrustManager(X509TrustManager chainVerifier, String cluster) {
    this.chainVerifier = chainVerifier;
    this.cluster = cluster;
  }

  static SSLSocketFactory socketFactory(Connection connection) throws IOException {
    try {
      TrustManagerFactory factory = TrustManagerFactory.getInstance("PKIX");
      factory.init(trustStore(connection.ca()));
      X509TrustManager chainVerifier = (X509TrustManager) factory.getTrustManagers()[0];
      SSLContext context = SSLContext.getInstance("TLS");
      context.init(null, new TrustManager[] {new MasterTrustManager(chainVerifier, connection.cluster())}, null);
      return context.getSocketFactory();
    } catch (GeneralSecurityException e) {
      throw new IOException("cannot load the cluster's CA certificate: " + e.getMessage(), e);
    }
  }

  private static KeyStore trustStore(String pem) throws GeneralSecurityException, IOException {
    KeyStore store = KeyStore.getInstance(KeyStore.getDefaultType());
    store.load(null, null);
    var input = new ByteArrayInputStream(pem.getBytes(StandardCharsets.US_ASCII));
    for (Certificate certificate : CertificateFactory.getInstance("X.509").generateCertificates(input)) {
      store.setCertificateEntry("ca" + store.size(), certificate);
    }
    return store;
  }

  @Override
  public void checkServerTrusted(X509Certificate[] chain, String authType) throws CertificateException {
    chainVerifier.checkServerTrusted(chain, authType);
    checkIdentity(chain[0].getSubjectAlternativeNames(), cluster);
  }

  /** An empty {@code cluster} accepts the masters of any cluster that has this CA. */
  static void checkIdentity(Collection<List<?>> names, String cluster) throws CertificateException {
    List<String> identities = names == null ? List.of() : names.stream()
        .filter(name -> name.get(0).equals(URI_NAME))
        .map(name -> name.get(1).toString())
        .filter(uri -> uri.startsWith("conclave://"))
        .toList();
    Matcher master = MASTER.matcher(identities.size() == 1 ? identities.get(0) : "");
    if (!master.matches()) {
      throw new CertificateException("the server's certificate does not belong to a master");
    }
    if (!cluster.isEmpty() && !cluster.equals(master.group(1))) {
      throw new CertificateException("the master belongs to another cluster than your login: log in again");
    }
  }

  @Override
  public void checkClientTrusted(X509Certificate[] chain, String authType) throws CertificateException {
    throw new CertificateException("this trust manager verifies only servers");
  }

  @Override
  public X509Certificate[] getAcceptedIssuers() {
    return chainVerifier.getAcceptedIssuers();
  }
}
