/* SPDX-License-Identifier: Apache-2.0 */
import java.util.*;
import java.util.function.Function;
import org.apache.mesos.*;
import org.apache.mesos.Protos.*;

/** A scheduler with its MesosSchedulerDriver, and the messages that claims use. */
class Framework extends Recorder {
    static final SlaveID AGENT = SlaveID.newBuilder().setValue("agent").build();
    static final ExecutorID EXECUTOR = ExecutorID.newBuilder().setValue("executor").build();
    static final Filters FILTERS = Filters.newBuilder().setRefuseSeconds(0).build();

    final MesosSchedulerDriver driver;

    Framework(Function<Scheduler, MesosSchedulerDriver> constructor) {
        driver = constructor.apply(as(Scheduler.class));
        Claims.CLEANUP.push(driver::stop);
    }

    Framework(String master, FrameworkInfo.Builder info) {
        this(scheduler -> new MesosSchedulerDriver(scheduler, info.build(), master));
    }

    Framework(String master) {
        this(master, info());
    }

    Framework(String master, String principal, String secret) {
        this(scheduler -> new MesosSchedulerDriver(scheduler, info().build(), master,
            Credential.newBuilder().setPrincipal(principal).setSecret(secret).build()));
    }

    Framework start() {
        Claims.equal(driver.start(), Status.DRIVER_RUNNING);
        return this;
    }

    Framework registerAt(FakeMaster master) throws Exception {
        start();
        master.subscribed();
        next("registered");
        return this;
    }

    static FrameworkInfo.Builder info(FrameworkInfo.Capability.Type... capabilities) {
        FrameworkInfo.Builder info = FrameworkInfo.newBuilder().setName("claims").setUser("").setFailoverTimeout(600);
        for (var type : capabilities) info.addCapabilitiesBuilder().setType(type);
        return info;
    }

    static TaskID taskId(String id) {
        return TaskID.newBuilder().setValue(id).build();
    }

    static OfferID offerId(String id) {
        return OfferID.newBuilder().setValue(id).build();
    }

    static TaskInfo task(String id, SlaveID agent, String command) {
        TaskInfo.Builder task = TaskInfo.newBuilder().setName(id).setTaskId(taskId(id)).setSlaveId(agent);
        task.addResourcesBuilder().setName("cpus").setType(Value.Type.SCALAR).getScalarBuilder().setValue(0.1);
        return task.setCommand(CommandInfo.newBuilder().setValue(command)).build();
    }

    static TaskInfo task(String id) {
        return task(id, AGENT, "true");
    }

    static Offer.Operation launchOf(String id) {
        return Offer.Operation.newBuilder().setType(Offer.Operation.Type.LAUNCH)
            .setLaunch(Offer.Operation.Launch.newBuilder().addTaskInfos(task(id))).build();
    }

    void launch(String offer, String task) {
        driver.launchTasks(List.of(offerId(offer)), List.of(task(task)));
    }

    static TaskStatus status(String id) {
        // getValueBytes avoids the name ByteString, whose package differs in shaded jars.
        return TaskStatus.newBuilder().setTaskId(taskId(id)).setState(TaskState.TASK_RUNNING).setSlaveId(AGENT)
            .setUuid(taskId("0123456789abcdef").getValueBytes()).build();
    }
}
