/* SPDX-License-Identifier: Apache-2.0 */
import java.lang.ref.Reference;
import org.apache.mesos.v1.Protos.*;
import org.apache.mesos.v1.scheduler.*;
import org.apache.mesos.v1.scheduler.Protos.*;

/** V1Mesos and V0Mesos. */
public class V1Claims extends Claims {
    private static final FrameworkInfo INFO = FrameworkInfo.newBuilder().setName("in the call").setUser("user").build();
    private static final Call SUBSCRIBE = call("SUBSCRIBE").setSubscribe(Call.Subscribe.newBuilder().setFrameworkInfo(INFO)).build();
    private final FakeMaster master = new FakeMaster();
    private final Recorder recorder = new Recorder();

    public V1Claims() throws Exception {
        CLEANUP.push(Claims::awaitNoDriverThread); // these classes end only when they are finalized
    }

    private static Call.Builder call(String type) {
        return Call.newBuilder().setType(Call.Type.valueOf(type));
    }

    private void received(String type) throws Exception {
        equal(recorder.next("received").<Event>get(1).getType().name(), type);
    }

    private void subscribe(Mesos mesos, String name) throws Exception {
        equal(recorder.next("connected").get(0), mesos);
        equal(master.requests.size(), 0);
        mesos.send(SUBSCRIBE);
        equal(master.subscribed().call().getSubscribe().getFrameworkInfo().getName(), name);
        received("SUBSCRIBED");
    }

    private void liveThroughAHiddenFailover(Mesos mesos) throws Exception {
        master.update(Framework.status("task"));
        received("UPDATE");
        master.offer("offer");
        received("OFFERS");
        mesos.send(call("REVIVE").build());
        master.next("REVIVE");
        master.cut();
        equal(master.subscribed().call().getFrameworkId(), FakeMaster.ID);
        master.accept("REVIVE");
        received("RESCIND");
        master.send(FakeMaster.event("HEARTBEAT"));
        received("HEARTBEAT");
    }

    public void v1_passes_calls_and_events_reconnects_and_waits_for_its_teardown() throws Exception {
        Mesos mesos = new V1Mesos(recorder.as(Scheduler.class), master.address);
        subscribe(mesos, "in the call");
        liveThroughAHiddenFailover(mesos);
        mesos.reconnect();
        recorder.next("disconnected");
        subscribe(mesos, "in the call");
        var sent = background(() -> {
            mesos.send(call("TEARDOWN").build());
            return null;
        });
        var teardown = master.next("TEARDOWN");
        check(!sent.isDone(), "send returned before the TEARDOWN was answered");
        teardown.answer("202 Accepted", "");
        sent.get();
        recorder.next("disconnected");
        Reference.reachabilityFence(mesos);
    }

    public void v1_answers_inverse_offers_and_loses_the_open_ones_with_their_leader() throws Exception {
        Mesos mesos = new V1Mesos(recorder.as(Scheduler.class), master.address);
        subscribe(mesos, "in the call");
        var window = Unavailability.newBuilder().setStart(TimeInfo.newBuilder().setNanoseconds(7));
        var offers = Event.InverseOffers.newBuilder();
        for (String id : new String[] {"answered", "open"})
            offers.addInverseOffers(InverseOffer.newBuilder().setId(OfferID.newBuilder().setValue(id))
                .setFrameworkId(FrameworkID.newBuilder().setValue("framework")).setUnavailability(window));
        Event event = Event.newBuilder().setType(Event.Type.INVERSE_OFFERS).setInverseOffers(offers).build();
        master.send(org.apache.mesos.scheduler.Protos.Event.parseFrom(event.toByteArray()).toBuilder());
        equal(recorder.next("received").get(1), event);
        var answer = Call.AcceptInverseOffers.newBuilder().addInverseOfferIds(offers.getInverseOffers(0).getId());
        mesos.send(call("ACCEPT_INVERSE_OFFERS").setAcceptInverseOffers(answer).build());
        var sent = master.accept("ACCEPT_INVERSE_OFFERS").getAcceptInverseOffers();
        equal(sent.getInverseOfferIds(0).getValue(), "answered");
        master.cut();
        master.subscribed();
        equal(recorder.next("received").<Event>get(1).getRescindInverseOffer().getInverseOfferId().getValue(), "open");
        Reference.reachabilityFence(mesos);
    }

    public void v0_subscribes_with_the_arguments_of_its_constructor() throws Exception {
        Mesos mesos = new V0Mesos(recorder.as(Scheduler.class), INFO.toBuilder().setName("in the constructor").build(), master.address,
            Credential.newBuilder().setPrincipal("a").setSecret("b").build());
        subscribe(mesos, "in the constructor");
        equal(master.stream.headers().get("Authorization"), "Basic YTpi");
        liveThroughAHiddenFailover(mesos);
        master.loseQuorum();
        recorder.next("disconnected");
        master.lead();
        subscribe(mesos, "in the constructor");
        equal(master.stream.call().getFrameworkId(), FakeMaster.ID);
        Reference.reachabilityFence(mesos);
    }

    public void a_bad_master_string_throws() {
        refuses(IllegalArgumentException.class, () -> new V1Mesos(recorder.as(Scheduler.class), "host:port"));
    }
}
