/* SPDX-License-Identifier: Apache-2.0 */
import java.util.*;
import org.apache.mesos.MesosSchedulerDriver;
import org.apache.mesos.Protos.*;
import org.apache.mesos.scheduler.Protos.OfferConstraints;
import org.apache.mesos.v1.scheduler.Protos.Call;

/** The methods that only the jar of 1.11 has. */
@SuppressWarnings("deprecation")
public class NewerClaims extends Claims {
    private final FakeMaster master = new FakeMaster();
    private final FrameworkInfo.Builder info = Framework.info(FrameworkInfo.Capability.Type.MULTI_ROLE).addAllRoles(List.of("a", "b", "c"));
    private final Framework framework = new Framework(one -> new MesosSchedulerDriver(one, info.build(), List.of("a"), master.address, true));
    private final MesosSchedulerDriver driver = framework.driver;

    public NewerClaims() throws Exception {}

    private Call.Subscribe subscriptionAfterFailover() throws Exception {
        driver.reconcileTasks(List.of());
        master.next("RECONCILE"); // so the driver has seen the answers before it
        master.cut();
        byte[] body = master.subscribed().body();
        master.accept("RECONCILE");
        return Call.parseFrom(body).getSubscribe();
    }

    public void suppressed_roles_outlive_a_failover() throws Exception {
        framework.start();
        var subscribe = master.next("SUBSCRIBE");
        equal(Call.parseFrom(subscribe.body()).getSubscribe().getSuppressedRolesList(), List.of("a"));
        driver.suppressOffers(List.of("b"));
        master.subscribed(subscribe);
        equal(master.accept("SUPPRESS").getSuppress().getRolesList(), List.of("b"));
        driver.suppressOffers(List.of());
        driver.reviveOffers(List.of("a"));
        equal(master.accept("REVIVE").getRevive().getRolesList(), List.of("a"));
        driver.suppressOffers(List.of("c", "foreign"));
        master.accept("SUPPRESS");
        equal(subscriptionAfterFailover().getSuppressedRolesList(), List.of("b"));
    }

    public void roles_that_are_suppressed_without_a_master_are_remembered() throws Exception {
        master.loseQuorum();
        framework.start();
        driver.suppressOffers();
        framework.launch("offer", "task");
        framework.next("statusUpdate");
        master.lead();
        equal(Call.parseFrom(master.subscribed().body()).getSubscribe().getSuppressedRolesList(), List.of("a", "b", "c"));
    }

    public void an_updated_framework_outlives_a_failover() throws Exception {
        framework.registerAt(master);
        var constraints = OfferConstraints.newBuilder().putRoleConstraints("a", OfferConstraints.RoleConstraints.getDefaultInstance()).build();
        driver.updateFramework(info.setId(FakeMaster.ID).build(), List.of("b"));
        var update = master.accept("UPDATE_FRAMEWORK").getUpdateFramework();
        equal(List.of(update.getSuppressedRoles(0), update.getFrameworkInfo().getUser()), List.of("b", System.getProperty("user.name")));
        driver.updateFramework(info.setName("renamed").build(), List.of("c"), constraints);
        equal(master.accept("UPDATE_FRAMEWORK").getUpdateFramework().getOfferConstraints(), constraints);
        var again = subscriptionAfterFailover();
        equal(List.of(again.getFrameworkInfo().getName(), again.getSuppressedRolesList()), List.of("renamed", List.of("c")));
        equal(again.getOfferConstraints().toByteArray(), constraints.toByteArray());
        driver.updateFramework(info.build(), List.of());
        master.next("UPDATE_FRAMEWORK").answer("400 Bad Request", "the reason");
        contains(framework.next("error").get(1), "the reason");
    }

    public void an_update_before_registration_or_with_another_id_is_an_error() throws Exception {
        for (Framework one : List.of(new Framework("127.0.0.1:1").start(), framework.registerAt(master))) {
            one.driver.updateFramework(info.setId(FrameworkID.newBuilder().setValue("other")).build(), List.of());
            contains(one.next("error").get(1), "updateFramework");
        }
    }
}
