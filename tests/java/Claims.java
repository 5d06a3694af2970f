/* SPDX-License-Identifier: Apache-2.0 */
import java.io.*;
import java.lang.reflect.*;
import java.util.*;
import java.util.concurrent.*;

/** The base of all claims. A claim is a public method, and libmesos.py names the next one on stdin. */
public class Claims {
    static final int PATIENCE_S = 60;
    private static final BufferedReader INPUT = new BufferedReader(new InputStreamReader(System.in));
    /** What is closed after the claim, the newest first. */
    static final Deque<AutoCloseable> CLEANUP = new ConcurrentLinkedDeque<>();

    public static void main(String[] arguments) throws Exception {
        for (String request; (request = INPUT.readLine()) != null;) {
            String answer = "@failed";
            try {
                answer = "@passed " + serve(request.split("\\."));
            } catch (InvocationTargetException failure) {
                failure.getCause().printStackTrace();
            }
            cleanUp();
            System.out.println("\n" + answer);
        }
    }

    private static String serve(String[] name) throws Exception {
        Class<?> type = Class.forName(name[0]);
        if (name.length == 2) {
            type.getMethod(name[1]).invoke(type.getConstructor().newInstance());
            return "";
        }
        return String.join(" ", Arrays.stream(type.getDeclaredMethods()).filter(one -> Modifier.isPublic(one.getModifiers()))
            .map(one -> name[0] + "." + one.getName()).sorted().toList());
    }

    public static void cleanUp() throws Exception {
        while (!CLEANUP.isEmpty()) CLEANUP.pop().close();
    }

    /** Calls a method of Faults in libmesos.py. */
    static String ask(String request) throws IOException {
        System.out.println("\n@ask " + request);
        return INPUT.readLine();
    }

    static void check(boolean condition, String otherwise) {
        if (!condition) throw new AssertionError(otherwise);
    }

    static void equal(Object found, Object wanted) {
        check(Objects.deepEquals(found, wanted), "found " + found + ", wanted " + wanted);
    }

    static void contains(String text, String part) {
        check(text.contains(part), "'" + part + "' is not in '" + text + "'");
    }

    static void refuses(Class<?> exception, Callable<?> action) {
        try {
            action.call();
        } catch (Exception thrown) {
            equal(thrown.getClass(), exception);
            return;
        }
        throw new AssertionError("there was no " + exception);
    }

    static void await(String what, Callable<Boolean> condition) throws Exception {
        for (long end = System.nanoTime() + TimeUnit.SECONDS.toNanos(PATIENCE_S); !condition.call(); Thread.sleep(20))
            check(System.nanoTime() < end, "waited in vain until " + what);
    }

    static <T> T take(BlockingQueue<T> queue, Object what) throws InterruptedException {
        T next = queue.poll(PATIENCE_S, TimeUnit.SECONDS);
        check(next != null, "waited in vain for " + what);
        return next;
    }

    static <T> Future<T> background(Callable<T> work) {
        FutureTask<T> future = new FutureTask<>(work);
        Thread thread = new Thread(future);
        thread.setDaemon(true);
        thread.start();
        return future;
    }

    static void awaitNoDriverThread() throws Exception {
        await("all drivers' threads have ended", () -> {
            System.gc();
            return Thread.getAllStackTraces().keySet().stream().noneMatch(one -> one.getName().equals("mesos-driver"));
        });
    }
}
