// SPDX-License-Identifier: Apache-2.0
import java.io.File;
import java.util.Arrays;
import org.apache.flink.api.java.tuple.Tuple2;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.streaming.api.functions.source.RichParallelSourceFunction;

/**
 * Streams the squares below 300,000, and sums them by the last digit of their roots.
 *
 * <p>With a directory as its argument, the stream waits twice for a file there. So a leader can be killed while it runs.
 */
public class Squares extends RichParallelSourceFunction<Tuple2<Integer, Long>> {
    private static final int PART = 100_000;
    private final File gates;
    private volatile boolean cancelled;

    Squares(File gates) {
        this.gates = gates;
    }

    private void hold(int part, int worker) throws Exception {
        new File(gates, "part" + part + ".reached." + worker).createNewFile();
        while (!cancelled && !new File(gates, "part" + part + ".open").exists()) {
            Thread.sleep(200);
        }
    }

    @Override
    public void run(SourceContext<Tuple2<Integer, Long>> stream) throws Exception {
        int worker = getRuntimeContext().getIndexOfThisSubtask();
        int workers = getRuntimeContext().getNumberOfParallelSubtasks();
        for (int part = 0; part < 3 && !cancelled; part++) {
            if (gates != null && part > 0) {
                hold(part, worker);
            }
            for (int n = part * PART + worker; n < (part + 1) * PART; n += workers) {
                stream.collect(Tuple2.of(n % 10, (long) n * n));
            }
        }
    }

    @Override
    public void cancel() {
        cancelled = true;
    }

    public static void main(String[] arguments) throws Exception {
        long[] sums = new long[10];
        StreamExecutionEnvironment.getExecutionEnvironment()
            .addSource(new Squares(arguments.length > 0 ? new File(arguments[0]) : null))
            .keyBy(row -> row.f0)
            .countWindow(3 * PART / 10)
            .sum(1)
            .executeAndCollect("squares")
            .forEachRemaining(row -> sums[row.f0] += row.f1);
        System.out.println(Arrays.toString(sums));
    }
}
