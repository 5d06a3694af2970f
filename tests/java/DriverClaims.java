/* SPDX-License-Identifier: Apache-2.0 */
import static org.apache.mesos.Protos.Status.*;

import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.*;
import java.util.*;
import java.util.concurrent.*;
import java.util.function.Function;
import java.util.stream.IntStream;
import org.apache.mesos.*;
import org.apache.mesos.Protos.*;
import org.apache.mesos.scheduler.Protos.*;

/** The methods, callbacks and states of MesosSchedulerDriver. */
@SuppressWarnings("deprecation")
public class DriverClaims extends Claims {
    private static final OfferID OFFER = Framework.offerId("offer");
    private static final TaskID TASK = Framework.taskId("task");
    private static final TaskStatus STATUS = Framework.status("task");
    private final FakeMaster master = new FakeMaster();
    private final Framework framework = new Framework(master.address);
    private final MesosSchedulerDriver driver = framework.driver;

    public DriverClaims() throws Exception {}

    public void the_version_is_that_of_mesos_1_11() {
        equal(MesosNativeLibrary.version().compareTo(new MesosNativeLibrary.Version(1, 11, 0)), 0);
    }

    public void every_method_becomes_its_call() throws Exception {
        framework.registerAt(master);
        var accept = Call.Accept.newBuilder().addOfferIds(OFFER).addOperations(Framework.launchOf("task")).setFilters(Framework.FILTERS);
        driver.launchTasks(OFFER, List.of(Framework.task("task")), Framework.FILTERS);
        driver.launchTasks(Set.of(OFFER), List.of(Framework.task("task")), Framework.FILTERS);
        driver.acceptOffers(List.of(OFFER), accept.getOperationsList(), Framework.FILTERS);
        for (int i = 0; i < 3; i++) equal(master.accept("ACCEPT").getAccept(), accept.build());
        driver.launchTasks(OFFER, List.of());
        equal(master.accept("ACCEPT").getAccept().getOperations(0).getLaunch().getTaskInfosCount(), 0);
        driver.declineOffer(OFFER, Framework.FILTERS);
        equal(master.accept("DECLINE").getDecline(), Call.Decline.newBuilder().addOfferIds(OFFER).setFilters(Framework.FILTERS).build());
        driver.declineOffer(OFFER);
        equal(master.accept("DECLINE").getDecline().getFilters().getRefuseSeconds(), 5.0);
        driver.killTask(TASK);
        equal(master.accept("KILL").getKill().getTaskId(), TASK);
        driver.reconcileTasks(Collections.nCopies(10_001, STATUS));
        equal(master.accept("RECONCILE").getReconcile().getTasksList(),
            Collections.nCopies(10_000, Call.Reconcile.Task.newBuilder().setTaskId(TASK).setSlaveId(Framework.AGENT).build()));
        equal(master.accept("RECONCILE").getReconcile().getTasksCount(), 1);
        driver.reconcileTasks(List.of());
        check(master.accept("RECONCILE").hasReconcile(), "an implicit RECONCILE has no body");
        driver.suppressOffers();
        master.accept("SUPPRESS");
        driver.reviveOffers();
        master.accept("REVIVE");
        var requests = List.of(Request.newBuilder().setSlaveId(Framework.AGENT).build());
        driver.requestResources(requests);
        equal(master.accept("REQUEST").getRequest().getRequestsList(), requests);
        driver.sendFrameworkMessage(Framework.EXECUTOR, Framework.AGENT, "task".getBytes());
        equal(master.accept("MESSAGE").getMessage(),
            Call.Message.newBuilder().setExecutorId(Framework.EXECUTOR).setSlaveId(Framework.AGENT).setData(TASK.getValueBytes()).build());
    }

    public void every_event_becomes_its_callback() throws Exception {
        framework.start();
        FrameworkInfo info = master.subscribed().call().getSubscribe().getFrameworkInfo();
        equal(info.getUser(), System.getProperty("user.name"));
        equal(info.getHostname(), Files.readAllLines(Path.of("/proc/sys/kernel/hostname")).get(0));
        var registered = framework.next("registered");
        equal(List.<Object>of(registered.get(0), registered.get(1), registered.<MasterInfo>get(2).getPort()), List.of(driver, FakeMaster.ID, master.port));
        master.send(FakeMaster.event("HEARTBEAT"));
        master.offer();
        List<Offer> offers = master.offer(IntStream.range(0, 3000).mapToObj(String::valueOf).toArray(String[]::new));
        equal(framework.next("resourceOffers").get(1), offers);
        master.send(FakeMaster.event("RESCIND").setRescind(Event.Rescind.newBuilder().setOfferId(OFFER)));
        equal(framework.next("offerRescinded").get(1), OFFER);
        master.update(STATUS);
        equal(framework.next("statusUpdate").get(1), STATUS);
        master.send(FakeMaster.event("MESSAGE").setMessage(
            Event.Message.newBuilder().setExecutorId(Framework.EXECUTOR).setSlaveId(Framework.AGENT).setData(TASK.getValueBytes())));
        equal(framework.next("frameworkMessage").arguments(), new Object[] {driver, Framework.EXECUTOR, Framework.AGENT, "task".getBytes()});
        var failure = Event.Failure.newBuilder().setSlaveId(Framework.AGENT);
        master.send(FakeMaster.event("FAILURE").setFailure(failure));
        equal(framework.next("slaveLost").get(1), Framework.AGENT);
        master.send(FakeMaster.event("FAILURE").setFailure(failure.setExecutorId(Framework.EXECUTOR).setStatus(-9)));
        equal(framework.next("executorLost").arguments(), new Object[] {driver, Framework.EXECUTOR, Framework.AGENT, -9});
        master.error("gr\u00fc\u00dfe \ud83d\ude00");
        var error = framework.next("error");
        equal(error.get(1), "gr\u00fc\u00dfe \ud83d\ude00");
        check(error.thread() == registered.thread() && error.thread().isDaemon(), "callbacks do not share one daemon thread");
    }

    public void an_offer_has_its_window_and_domain_and_an_inverse_offer_has_no_callback() throws Exception {
        framework.registerAt(master);
        var window = Unavailability.newBuilder().setStart(TimeInfo.newBuilder().setNanoseconds(7));
        var domain = DomainInfo.newBuilder();
        domain.getFaultDomainBuilder().getRegionBuilder().setName("eu");
        domain.getFaultDomainBuilder().getZoneBuilder().setName("rack1");
        var inverse = InverseOffer.newBuilder().setId(OFFER).setFrameworkId(FakeMaster.ID).setUnavailability(window);
        master.send(FakeMaster.event("INVERSE_OFFERS")
            .setInverseOffers(Event.InverseOffers.newBuilder().addInverseOffers(inverse)));
        Offer offer = Offer.newBuilder().setId(OFFER).setFrameworkId(FakeMaster.ID).setSlaveId(Framework.AGENT)
            .setHostname("host").setUnavailability(window).setDomain(domain).build();
        master.send(FakeMaster.event("OFFERS").setOffers(Event.Offers.newBuilder().addOffers(offer)));
        equal(framework.next("resourceOffers").get(1), List.of(offer));
    }

    /** One row of the state table. A letter stands for a state, and the columns are NOT_STARTED, RUNNING, ABORTED, STOPPED. */
    private void row(Function<MesosSchedulerDriver, Status> call, String returned, String after) {
        for (int column = 0; column < 4; column++) {
            if (returned.charAt(column) == '-') continue;
            MesosSchedulerDriver one = new Framework("127.0.0.1:1").driver;
            if (column > 0) one.start();
            if (column == 2) one.abort();
            if (column == 3) one.stop();
            equal(call.apply(one), Status.valueOf("NRAS".indexOf(returned.charAt(column)) + 1));
            equal(one.reviveOffers(), Status.valueOf("NRAS".indexOf(after.charAt(column)) + 1));
        }
    }

    public void every_call_in_every_state_does_what_the_table_says() {
        row(SchedulerDriver::start, "RRAS", "RRAS");
        row(SchedulerDriver::stop, "NSAS", "NSSS");
        row(one -> one.stop(true), "NSAS", "NSSS");
        row(SchedulerDriver::abort, "NAAS", "NAAS");
        row(SchedulerDriver::join, "N-AS", "N-AS");
        List<Function<MesosSchedulerDriver, Status>> others = List.of(SchedulerDriver::reviveOffers, SchedulerDriver::suppressOffers,
            one -> one.launchTasks(OFFER, List.of()), one -> one.launchTasks(List.of(OFFER), List.of()), one -> one.killTask(TASK),
            one -> one.acceptOffers(List.of(OFFER), List.of(), Framework.FILTERS), one -> one.declineOffer(OFFER),
            one -> one.acknowledgeStatusUpdate(STATUS), one -> one.reconcileTasks(List.of()), one -> one.requestResources(List.of()),
            one -> one.sendFrameworkMessage(Framework.EXECUTOR, Framework.AGENT, new byte[0]));
        for (var call : others) row(call, "NRAS", "NRAS");
    }

    public void stop_sends_earlier_calls_and_the_teardown_before_run_returns() throws Exception {
        framework.launch("offer", "before the start");
        Future<Status> run = background(driver::run);
        master.subscribed();
        framework.next("registered");
        driver.killTask(TASK);
        driver.stop();
        driver.reviveOffers();
        master.update(STATUS);
        master.accept("KILL");
        var teardown = master.next("TEARDOWN");
        check(!run.isDone(), "run returned before the TEARDOWN was answered");
        teardown.answer("202 Accepted", "");
        equal(run.get(), DRIVER_STOPPED);
        equal(framework.heard.size() + master.requests.size(), 0);
    }

    public void an_aborted_driver_gives_back_its_offers_and_stop_still_tears_it_down() throws Exception {
        framework.registerAt(master);
        Future<Status> join = background(driver::join);
        master.offer("offer");
        framework.next("resourceOffers");
        driver.killTask(TASK);
        driver.abort();
        master.update(STATUS);
        master.accept("KILL");
        master.accept("SUPPRESS");
        equal(master.accept("DECLINE").getDecline().getOfferIdsList(), List.of(OFFER));
        equal(join.get(), DRIVER_ABORTED);
        driver.stop();
        master.accept("TEARDOWN");
        equal(framework.heard.size(), 0);
    }

    public void an_error_aborts_before_its_callback_and_stop_spares_the_successor() throws Exception {
        var inside = new CompletableFuture<Status>();
        framework.hooks.put("error", callback -> inside.complete(driver.stop()));
        framework.registerAt(master);
        master.error("Framework failed over");
        equal(inside.get(), DRIVER_ABORTED);
        awaitNoDriverThread();
        equal(master.requests.size(), 0);
    }

    public void the_implicit_acknowledgement_precedes_the_calls_of_its_callback() throws Exception {
        framework.hooks.put("statusUpdate", callback -> {
            driver.killTask(TASK);
            driver.acknowledgeStatusUpdate(callback.get(1));
        });
        framework.registerAt(master);
        master.update(STATUS);
        equal(master.accept("ACKNOWLEDGE").getAcknowledge(),
            Call.Acknowledge.newBuilder().setTaskId(TASK).setSlaveId(Framework.AGENT).setUuid(STATUS.getUuid()).build());
        master.accept("KILL");
        master.update(STATUS.toBuilder().clearUuid().build());
        master.accept("KILL");
        framework.hooks.put("statusUpdate", callback -> driver.stop());
        master.update(STATUS);
        master.accept("TEARDOWN");
    }

    public void explicit_acknowledgements_are_sent_only_on_request() throws Exception {
        var explicit = new Framework(one -> new MesosSchedulerDriver(one, Framework.info().build(), master.address, false)).registerAt(master);
        master.update(STATUS);
        explicit.next("statusUpdate");
        explicit.driver.acknowledgeStatusUpdate(STATUS.toBuilder().clearUuid().build());
        explicit.driver.acknowledgeStatusUpdate(STATUS.toBuilder().clearSlaveId().build());
        explicit.driver.reviveOffers();
        explicit.driver.acknowledgeStatusUpdate(STATUS);
        master.accept("REVIVE");
        equal(master.accept("ACKNOWLEDGE").getAcknowledge().getUuid(), STATUS.getUuid());
    }

    public void an_exception_in_a_callback_aborts_the_driver_without_acknowledging() throws Exception {
        for (String name : List.of("registered", "resourceOffers", "statusUpdate", "error")) {
            Framework one = new Framework(master.address);
            one.hooks.put(name, callback -> { throw new StackOverflowError("planted"); });
            one.registerAt(master);
            if (name.equals("resourceOffers")) master.offer("offer");
            if (name.equals("statusUpdate")) master.update(STATUS);
            if (name.equals("error")) master.error("text");
            else master.accept("SUPPRESS");
            if (name.equals("resourceOffers")) master.accept("DECLINE");
            equal(one.driver.join(), DRIVER_ABORTED);
            equal(master.requests.size(), 0);
        }
    }

    public void no_method_waits_for_a_callback_that_needs_the_lock_of_its_caller() throws Exception {
        framework.hooks.put("registered", callback -> {
            synchronized (this) {
                driver.join();
            }
        });
        synchronized (this) {
            framework.registerAt(master);
            equal(List.of(driver.killTask(TASK), driver.stop(), driver.join()), List.of(DRIVER_RUNNING, DRIVER_STOPPED, DRIVER_STOPPED));
        }
        master.accept("KILL");
        master.accept("TEARDOWN");
    }

    public void a_null_argument_throws_and_sends_nothing() throws Exception {
        framework.registerAt(master);
        refuses(NullPointerException.class, () -> driver.killTask(null));
        refuses(NullPointerException.class, () -> driver.reconcileTasks(null));
        refuses(NullPointerException.class, () -> driver.launchTasks(OFFER, Arrays.asList(Framework.task("task"), null)));
        refuses(NullPointerException.class, () -> driver.sendFrameworkMessage(Framework.EXECUTOR, Framework.AGENT, null));
        driver.reviveOffers();
        master.accept("REVIVE");
    }

    public void too_many_waiting_calls_are_an_error() throws Exception {
        framework.registerAt(master);
        byte[] data = new byte[4_000_000];
        for (int i = 0; i < 40; i++) driver.sendFrameworkMessage(Framework.EXECUTOR, Framework.AGENT, data);
        contains(framework.next("error").get(1), "128 MiB");
    }

    public void an_abandoned_driver_is_finalized_without_a_teardown() throws Exception {
        new Framework(master.address).registerAt(master);
        CLEANUP.pop();
        awaitNoDriverThread();
        master.awaitEndOfStream();
        equal(master.requests.size(), 0);
    }

    /** A JVM gives one path to one loader only. Hard links are two paths with one image, so globals would be shared. */
    public void two_class_loaders_each_get_callbacks_with_their_own_classes() throws Exception {
        List<URL> urls = new ArrayList<>();
        for (String entry : System.getProperty("java.class.path").split(":")) urls.add(Path.of(entry).toUri().toURL());
        Path copy = Files.copy(Path.of(System.getenv("MESOS_NATIVE_JAVA_LIBRARY")), Path.of("first.so").toAbsolutePath());
        List<Class<?>> twins = new ArrayList<>();
        for (Path library : List.of(copy, Files.createLink(copy.resolveSibling("second.so"), copy))) {
            ClassLoader loader = new URLClassLoader(urls.toArray(URL[]::new), ClassLoader.getPlatformClassLoader());
            loader.loadClass(MesosNativeLibrary.class.getName()).getMethod("load", String.class).invoke(null, library.toString());
            twins.add(loader.loadClass("DriverClaims"));
        }
        for (Class<?> twin : twins) {
            CLEANUP.push(() -> twin.getMethod("cleanUp").invoke(null));
            twin.getMethod("every_event_becomes_its_callback").invoke(twin.getConstructor().newInstance());
        }
    }
}
