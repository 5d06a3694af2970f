/* SPDX-License-Identifier: Apache-2.0 */
import java.util.List;

/** HTTPS and credentials, against real masters with principals. CONCLAVE_CA names their CA. */
public class AccessClaims extends Claims {
    public void a_failover_is_hidden_over_https_with_a_credential() throws Exception {
        CLEANUP.push(() -> ask("heal"));
        ClusterClaims.hides("kill_leader", new Framework("https://" + ask("leader"), "java", ask("secret java")));
    }

    public void a_wrong_or_missing_secret_is_an_error() throws Exception {
        for (Framework one : List.of(new Framework(ask("masters"), "java", "wrong"), new Framework(ask("masters"))))
            equal(one.start().next("error").get(1), "Master refused authentication");
    }

    /** On a crowded machine the driver gives up on connections, so a server that it should trust gets many. */
    private static boolean trusts(String host, String certificate) throws Exception {
        return receivesSecret(host, certificate, 100);
    }

    private static boolean receivesSecret(String host, String certificate) throws Exception {
        return receivesSecret(host, certificate, 4);
    }

    private static boolean receivesSecret(String host, String certificate, int tries) throws Exception {
        new Framework(host + ":" + ask("listen"), "name", "secret").start();
        return ask("receives_secret " + tries + " " + certificate).equals("True");
    }

    public void the_secret_goes_only_to_a_master_or_to_the_host_that_was_named() throws Exception {
        check(trusts("127.0.0.1", "cluster URI:conclave://c/master/1"), "a master was refused");
        check(trusts("127.0.0.1", "cluster IP:127.0.0.1"), "the right address was refused");
        check(trusts("localhost", "cluster DNS:localhost"), "the right name was refused");
        check(!receivesSecret("localhost", "cluster DNS:other,IP:10.0.0.1"), "another host was trusted");
        check(!receivesSecret("127.0.0.1", "cluster URI:conclave://c/agent/a,IP:127.0.0.1"), "an agent was trusted");
        check(!receivesSecret("127.0.0.1", "cluster URI:conclave://c/agent,IP:127.0.0.1"), "a shared agent certificate was trusted");
        check(!receivesSecret("127.0.0.1", "itself URI:conclave://c/master/1,IP:127.0.0.1"), "a foreign CA was trusted");
    }
}
