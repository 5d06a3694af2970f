/* SPDX-License-Identifier: Apache-2.0 */
import java.io.*;
import java.net.*;
import java.util.*;
import java.util.concurrent.*;
import org.apache.mesos.Protos.*;
import org.apache.mesos.scheduler.Protos.*;

/** A master whose every answer and event is chosen by the claim. It uses the v0 classes, which have the bytes of v1. */
class FakeMaster extends Claims {
    static final FrameworkID ID = FrameworkID.newBuilder().setValue("framework").build();

    record Request(byte[] body, Map<String, String> headers, Socket socket) {
        Call call() throws IOException {
            return Call.parseFrom(body);
        }

        void write(String text) throws IOException {
            socket.getOutputStream().write(text.getBytes("ISO-8859-1"));
        }

        /** Headers may follow the status. */
        void answer(String status, String text) throws IOException {
            write("HTTP/1.1 " + status + "\r\nContent-Length: " + text.length() + "\r\n\r\n" + text);
        }
    }

    private final ServerSocket server = new ServerSocket(0, 50, InetAddress.getByName("127.0.0.1"));
    private final Set<Socket> sockets = ConcurrentHashMap.newKeySet();
    final BlockingQueue<Request> requests = new LinkedBlockingQueue<>();
    final int port = server.getLocalPort();
    final String address = "127.0.0.1:" + port;
    volatile String answerToGet;
    private int streams;
    double heartbeatSeconds = 600;
    Request stream;

    FakeMaster() throws IOException {
        lead();
        CLEANUP.push(() -> {
            server.close();
            cut();
        });
        background(() -> {
            for (;;) {
                Socket socket = server.accept();
                socket.setTcpNoDelay(true);
                sockets.add(socket);
                background(() -> serve(socket));
            }
        });
    }

    @SuppressWarnings("deprecation")
    private Void serve(Socket socket) throws IOException {
        try (socket) {
            DataInputStream in = new DataInputStream(new BufferedInputStream(socket.getInputStream()));
            for (String first; (first = in.readLine()) != null;) {
                Map<String, String> headers = new HashMap<>();
                for (String line; !(line = in.readLine()).isEmpty();) headers.put(line.split(": ")[0], line.split(": ")[1]);
                Request request = new Request(in.readNBytes(Integer.parseInt(headers.get("Content-Length"))), headers, socket);
                if (first.equals("POST /api/v1/scheduler HTTP/1.1")) requests.add(request);
                else request.answer(answerToGet, "");
            }
        }
        return null;
    }

    void lead() {
        answerToGet = "405 Method Not Allowed";
    }

    String redirect() {
        return "307 Temporary Redirect\r\nLocation: //" + address + "/api/v1/scheduler";
    }

    void follow(FakeMaster leader) {
        answerToGet = leader.redirect();
    }

    void loseQuorum() throws IOException {
        answerToGet = "503 Service Unavailable";
        cut();
    }

    /** Closes all connections, as the death of a leader does. The stream goes first, so that no call is retried on it. */
    void cut() throws IOException {
        List<Socket> open = List.copyOf(sockets);
        try {
            if (stream != null) stream.socket.shutdownOutput();
        } catch (SocketException closedAlready) {
            // The driver has ended the stream itself.
        }
        for (Socket socket : open) socket.close();
    }

    /** Returns the next call, which must have this type, and leaves it unanswered. */
    Request next(String type) throws Exception {
        Request request = take(requests, type);
        equal(request.call().getType().name(), type);
        equal(request.headers.get("Mesos-Stream-Id"), type.equals("SUBSCRIBE") ? null : "stream" + streams);
        if (!type.equals("SUBSCRIBE")) equal(request.call().getFrameworkId(), ID);
        return request;
    }

    Call accept(String type) throws Exception {
        Request request = next(type);
        request.answer("202 Accepted", "");
        return request.call();
    }

    Request subscribed() throws Exception {
        return subscribed(next("SUBSCRIBE"));
    }

    Request subscribed(Request request) throws Exception {
        stream = request;
        stream.write("HTTP/1.1 200 OK\r\nMesos-Stream-Id: stream" + ++streams + "\r\nTransfer-Encoding: chunked\r\n\r\n");
        send(event("SUBSCRIBED").setSubscribed(Event.Subscribed.newBuilder().setFrameworkId(ID)
            .setHeartbeatIntervalSeconds(heartbeatSeconds).setMasterInfo(MasterInfo.newBuilder().setId("fake").setIp(0).setPort(port))));
        return stream;
    }

    void awaitEndOfStream() throws Exception {
        await("the driver has closed the stream", stream.socket::isClosed);
    }

    static Event.Builder event(String type) {
        return Event.newBuilder().setType(Event.Type.valueOf(type));
    }

    void chunk(String bytes) throws IOException {
        stream.write(Integer.toHexString(bytes.length()) + "\r\n" + bytes + "\r\n");
    }

    void send(Event.Builder event) throws IOException {
        String bytes = new String(event.build().toByteArray(), "ISO-8859-1");
        chunk(bytes.length() + "\n" + bytes);
    }

    List<Offer> offer(String... ids) throws IOException {
        List<Offer> offers = Arrays.stream(ids).map(id -> Offer.newBuilder().setId(Framework.offerId(id)).setFrameworkId(ID)
            .setSlaveId(Framework.AGENT).setHostname("host").build()).toList();
        send(event("OFFERS").setOffers(Event.Offers.newBuilder().addAllOffers(offers)));
        return offers;
    }

    void update(TaskStatus status) throws IOException {
        send(event("UPDATE").setUpdate(Event.Update.newBuilder().setStatus(status)));
    }

    void error(String text) throws IOException {
        send(event("ERROR").setError(Event.Error.newBuilder().setMessage(text)));
    }
}
