/* SPDX-License-Identifier: Apache-2.0 */
import org.apache.mesos.v1.scheduler.*;

/** Each of these is the last thing that a JVM does. libmesos.py judges how it ends. */
public class LastClaims extends Claims {
    private static Object kept;

    public void leave_a_driver_running() throws Exception {
        FakeMaster master = new FakeMaster();
        kept = new Framework(master.address).registerAt(master);
        CLEANUP.clear();
    }

    public void throw_in_a_v1_callback() throws Exception {
        Recorder recorder = new Recorder();
        recorder.hooks.put("connected", callback -> { throw new IllegalStateException("planted"); });
        kept = new V1Mesos(recorder.as(Scheduler.class), new FakeMaster().address);
        Thread.sleep(PATIENCE_S * 1000);
    }
}
