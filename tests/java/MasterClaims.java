/* SPDX-License-Identifier: Apache-2.0 */
import java.io.File;
import java.net.*;
import java.nio.file.*;
import java.util.*;
import org.apache.mesos.Protos.*;
import org.apache.zookeeper.*;
import org.apache.zookeeper.server.*;

/** Master strings, credentials, and a master that refuses. */
public class MasterClaims extends Claims {
    private final FakeMaster master = new FakeMaster();

    public MasterClaims() throws Exception {}

    public void every_form_of_master_string_finds_the_leader() throws Exception {
        FakeMaster follower = new FakeMaster();
        follower.follow(master);
        Path file = Files.writeString(Path.of("masters").toAbsolutePath(), master.address + "\n");
        for (String text : List.of("master@" + master.address, "http://" + master.address + "/", "localhost:" + master.port,
                 "127.0.0.1:1, " + follower.address, "file://" + file))
            new Framework(text).registerAt(master);
        check(!Files.readString(Path.of("/proc/self/maps")).contains("libssl"), "plain HTTP has loaded libssl");
        try (var server = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            new Framework("https://127.0.0.1:" + server.getLocalPort()).start();
            try (var client = server.accept()) {
                equal(client.getInputStream().read(), 0x16); // a TLS handshake
            }
        }
    }

    public void a_bad_master_string_is_an_error_within_start_that_quotes_no_password() throws Exception {
        for (String text : List.of("", "local", "host:port", "host:70000", "a,,b", "a b", "ftp://host", "zk://host", "zk:///mesos",
                 "zk://me:hunter2@:/mesos", "https://me:hunter2@host", "http://a,https://b", "file:///missing", "file:///dev/zero",
                 "host\r\nHeader: x", "a,".repeat(20) + "a", "x".repeat(10_000))) {
            Framework framework = new Framework(text);
            equal(framework.driver.run(), Status.DRIVER_ABORTED);
            var error = framework.next("error");
            equal(error.thread(), Thread.currentThread());
            contains(error.get(1), "master string");
            check(!error.<String>get(1).contains("hunter2"), "the error quotes the password");
        }
    }

    public void a_real_zookeeper_with_a_login_names_the_masters_in_order() throws Exception {
        System.setProperty("zookeeper.preAllocSize", "64");
        var server = ServerCnxnFactory.createFactory(new InetSocketAddress("127.0.0.1", 0), 10);
        server.startup(new ZooKeeperServer(new File("zookeeper"), new File("zookeeper"), 3000));
        CLEANUP.push(server::shutdown);
        String address = "127.0.0.1:" + server.getLocalPort();
        try (ZooKeeper client = new ZooKeeper(address, 60_000, event -> {})) {
            client.addAuthInfo("digest", "me:secret".getBytes());
            for (String path : List.of("/mesos", "/mesos/log_replicas"))
                client.create(path, null, ZooDefs.Ids.CREATOR_ALL_ACL, CreateMode.PERSISTENT);
            for (int port : List.of(1, master.port, new FakeMaster().port)) {
                String info = "{\"id\":\"m\",\"ip\":16777343,\"address\":{\"ip\":\"127.0.0.1\",\"port\":" + port + "}}";
                client.create("/mesos/json.info_", info.getBytes(), ZooDefs.Ids.CREATOR_ALL_ACL, CreateMode.PERSISTENT_SEQUENTIAL);
            }
        }
        new Framework("zk://me:secret@127.0.0.1:1," + address + "/mesos").registerAt(master);
    }

    public void the_credential_is_sent_with_every_call() throws Exception {
        Framework framework = new Framework(master.address, "name", "se:cret").registerAt(master);
        framework.driver.reviveOffers();
        var call = master.next("REVIVE");
        for (var request : List.of(master.stream, call))
            equal(request.headers().get("Authorization"), "Basic " + Base64.getEncoder().encodeToString("name:se:cret".getBytes()));
        call.answer("401 Unauthorized", "revoked");
        equal(framework.next("error").get(1), "Master refused authentication");
    }

    public void a_lagging_master_that_refuses_the_credential_is_passed_over() throws Exception {
        FakeMaster lagging = new FakeMaster();
        lagging.answerToGet = "401 Unauthorized";
        new Framework(lagging.address + "," + master.address, "name", "new secret").registerAt(master);
        equal(lagging.requests.size(), 0);
    }

    public void a_subscribe_is_repeated_after_503_and_is_an_error_after_400() throws Exception {
        Framework framework = new Framework(master.address).start();
        master.next("SUBSCRIBE").answer("503 Service Unavailable", "no leader");
        master.next("SUBSCRIBE").write("this is not HTTP\r\n\r\n");
        master.next("SUBSCRIBE").answer("400 Bad Request", "the reason");
        contains(framework.next("error").get(1), "the reason");
        equal(framework.driver.join(), Status.DRIVER_ABORTED);
    }
}
