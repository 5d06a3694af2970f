/* SPDX-License-Identifier: Apache-2.0 */
import static org.apache.mesos.Protos.TaskState.*;

import java.io.File;
import java.util.*;
import java.util.concurrent.atomic.*;
import org.apache.mesos.Protos.*;

/** The driver against three real masters and an agent. */
public class ClusterClaims extends Claims {
    public ClusterClaims() {
        CLEANUP.push(() -> ask("heal"));
    }

    /** Launches one task. An election may void an offer at any time, and then the task is launched again. */
    static Framework launching(Framework framework, String command) {
        var launched = new AtomicBoolean();
        framework.skipped.addAll(List.of("resourceOffers", "offerRescinded"));
        framework.hooks.put("resourceOffers", callback -> {
            for (Offer offer : callback.<List<Offer>>get(1)) {
                var tasks = launched.getAndSet(true) ? List.<TaskInfo>of() : List.of(Framework.task("task", offer.getSlaveId(), command));
                framework.driver.launchTasks(List.of(offer.getId()), tasks);
            }
        });
        framework.hooks.put("statusUpdate", callback -> {
            if (callback.<TaskStatus>get(1).getReason() == TaskStatus.Reason.REASON_INVALID_OFFERS) launched.set(false);
        });
        return framework.start();
    }

    static void reaches(Framework framework, TaskState wanted) throws Exception {
        for (TaskStatus status; (status = framework.next("statusUpdate").get(1)).getState() != wanted;) {
            check(Set.of(TASK_STAGING, TASK_STARTING, TASK_RUNNING).contains(status.getState())
                || status.getReason() == TaskStatus.Reason.REASON_INVALID_OFFERS, "unexpected: " + status);
        }
    }

    private static FrameworkID runTask(Framework framework) throws Exception {
        FrameworkID id = launching(framework, "exec sleep 600").next("registered").get(1);
        reaches(framework, TASK_RUNNING);
        return id;
    }

    private static void killTask(Framework framework) throws Exception {
        framework.driver.killTask(Framework.taskId("task"));
        reaches(framework, TASK_KILLED);
    }

    /** The KILL is made while there is no leader, and a `disconnected` would fail the wait for its update. */
    static void hides(String fault, Framework framework) throws Exception {
        runTask(framework);
        ask(fault);
        killTask(framework);
    }

    public void the_death_of_the_only_master_that_was_named_is_hidden() throws Exception {
        hides("kill_leader", new Framework(ask("leader")));
    }

    public void a_frozen_leader_is_hidden() throws Exception {
        hides("pause_leader", new Framework(ask("masters")));
    }

    public void a_failover_is_hidden_behind_the_zookeeper_ports_of_masters() throws Exception {
        hides("kill_leader", new Framework("zk://" + ask("masters").replace(":5050", ":2181") + "/mesos"));
    }

    public void a_zk_string_may_name_the_http_ports_of_masters() throws Exception {
        runTask(new Framework("zk://" + ask("masters") + "/mesos"));
    }

    private static Offer.Operation.Builder operation(String type) {
        return Offer.Operation.newBuilder().setType(Offer.Operation.Type.valueOf(type));
    }

    /** What a stateful framework does with an offer: it makes its volume, or launches a task on the one it is offered. */
    private static List<Offer.Operation> keep(Offer offer, String command) {
        for (Resource offered : offer.getResourcesList()) {
            if (!offered.getDisk().hasPersistence()) continue;
            TaskInfo.Builder task = Framework.task(java.util.UUID.randomUUID().toString(), offer.getSlaveId(), command).toBuilder();
            var launch = Offer.Operation.Launch.newBuilder().addTaskInfos(task.addResources(offered));
            return List.of(operation("LAUNCH").setLaunch(launch).build());
        }
        Resource.Builder disk = Resource.newBuilder().setName("disk").setType(Value.Type.SCALAR).setRole("keeper");
        disk.setReservation(Resource.ReservationInfo.getDefaultInstance()).getScalarBuilder().setValue(64);
        var reserve = operation("RESERVE").setReserve(Offer.Operation.Reserve.newBuilder().addResources(disk.build()));
        disk.getDiskBuilder().getPersistenceBuilder().setId("rows");
        disk.getDiskBuilder().getVolumeBuilder().setContainerPath("data").setMode(Volume.Mode.RW);
        return List.of(reserve.build(), operation("CREATE").setCreate(Offer.Operation.Create.newBuilder().addVolumes(disk)).build());
    }

    public void a_persistent_volume_keeps_its_file_through_a_failover() throws Exception {
        Framework framework = new Framework(ask("masters"), Framework.info().setRole("keeper"));
        var command = new AtomicReference<>("echo kept >data/file");
        framework.skipped.addAll(List.of("registered", "resourceOffers", "offerRescinded"));
        framework.hooks.put("resourceOffers", callback -> {
            for (Offer offer : callback.<List<Offer>>get(1)) {
                List<Offer.Operation> operations = command.get() == null ? List.of() : keep(offer, command.get());
                if (operations.size() == 1) command.set(null);
                framework.driver.acceptOffers(List.of(offer.getId()), operations, Filters.newBuilder().setRefuseSeconds(0.2).build());
            }
        });
        reaches(framework.start(), TASK_FINISHED);
        ask("kill_leader");
        framework.driver.reconcileTasks(List.of(Framework.status("none")));
        while (!framework.next("statusUpdate").<TaskStatus>get(1).getTaskId().getValue().equals("none")) continue;
        command.set("grep kept data/file");
        reaches(framework, TASK_FINISHED);
    }

    public void the_loss_of_the_quorum_is_not_hidden_and_the_task_survives() throws Exception {
        Framework framework = new Framework(ask("masters"));
        runTask(framework);
        framework.skipped.add("statusUpdate");
        ask("kill_leader");
        ask("kill_leader");
        framework.next("disconnected");
        ask("heal");
        framework.next("reregistered");
        killTask(framework);
    }

    public void a_successor_inherits_the_task_until_the_framework_is_torn_down() throws Exception {
        Framework first = new Framework(ask("masters"));
        FrameworkID id = runTask(first);
        first.driver.stop(true);
        first.driver.join();
        Framework second = new Framework(ask("masters"), Framework.info().setId(id)).start();
        second.skipped.addAll(first.skipped);
        equal(second.next("registered").get(1), id);
        second.driver.reconcileTasks(List.of());
        reaches(second, TASK_RUNNING);
        second.driver.stop();
        await("the framework is removed", () -> ask("framework " + id.getValue() + " status").equals("removed"));
        Framework third = new Framework(ask("masters"), Framework.info().setId(id));
        equal(third.driver.run(), Status.DRIVER_ABORTED);
        contains(third.next("error").get(1), "Framework has been removed");
    }

    public void a_hundred_drivers_each_run_a_task_through_a_failover_and_leave_nothing_behind() throws Exception {
        List<Framework> all = new ArrayList<>();
        String masters = ask("masters");
        awaitNoDriverThread();
        int descriptors = new File("/proc/self/fd").list().length;
        for (int i = 0; i < 100; i++) all.add(launching(new Framework(masters), "exec sleep 600"));
        Set<FrameworkID> ids = new HashSet<>();
        for (Framework one : all) ids.add(one.next("registered").get(1));
        equal(ids.size(), 100);
        for (Framework one : all) reaches(one, TASK_RUNNING);
        ask("kill_leader");
        for (Framework one : all) one.driver.killTask(Framework.taskId("task"));
        for (Framework one : all) reaches(one, TASK_KILLED);
        for (Framework one : all) one.driver.stop();
        awaitNoDriverThread();
        await("their descriptors are closed", () -> new File("/proc/self/fd").list().length <= descriptors);
    }
}
