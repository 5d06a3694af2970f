// SPDX-License-Identifier: Apache-2.0
import java.util.HashSet;
import java.util.Set;
import org.apache.mesos.Executor;
import org.apache.mesos.ExecutorDriver;
import org.apache.mesos.MesosExecutorDriver;
import org.apache.mesos.Protos.*;

/** Prints its callbacks, and echoes messages. Its tasks finish while the agent is away. */
public class EchoExecutor implements Executor {
    private final Set<TaskID> live = new HashSet<>();

    private static void report(ExecutorDriver driver, TaskID task, TaskState state) {
        driver.sendStatusUpdate(TaskStatus.newBuilder().setTaskId(task).setState(state).build());
    }

    private void endAll(ExecutorDriver driver, String callback) {
        System.out.println(callback);
        for (TaskID task : live) report(driver, task, TaskState.TASK_FINISHED);
        live.clear();
    }

    public void registered(ExecutorDriver driver, ExecutorInfo executor, FrameworkInfo framework, SlaveInfo agent) {
        System.out.println("registered " + executor.getExecutorId().getValue() + " " + framework.getUser() + " " + agent.getHostname());
    }

    public void launchTask(ExecutorDriver driver, TaskInfo task) {
        live.add(task.getTaskId());
        if (!task.hasData()) report(driver, task.getTaskId(), TaskState.TASK_RUNNING);
    }

    public void killTask(ExecutorDriver driver, TaskID task) {
        if (live.remove(task)) report(driver, task, TaskState.TASK_KILLED);
    }

    public void reregistered(ExecutorDriver driver, SlaveInfo agent) { System.out.println("reregistered"); }
    public void frameworkMessage(ExecutorDriver driver, byte[] data) { driver.sendFrameworkMessage(data); }
    public void disconnected(ExecutorDriver driver) { endAll(driver, "disconnected"); }
    public void shutdown(ExecutorDriver driver) { endAll(driver, "shutdown"); }
    public void error(ExecutorDriver driver, String text) { System.out.println("error " + text); }

    public static void main(String[] arguments) {
        System.out.println(new MesosExecutorDriver(new EchoExecutor()).run());
    }
}
