/* SPDX-License-Identifier: Apache-2.0 */
import java.lang.reflect.Proxy;
import java.util.*;
import java.util.concurrent.*;

/** Implements a scheduler interface, and records its callbacks. */
class Recorder {
    record Callback(String name, Object[] arguments, Thread thread) {
        /** Argument 0 is the driver. */
        @SuppressWarnings("unchecked")
        <T> T get(int index) {
            return (T) arguments[index];
        }
    }

    interface Hook {
        void run(Callback callback) throws Exception;
    }

    final BlockingQueue<Callback> heard = new LinkedBlockingQueue<>();
    /** A hook runs within the callback of its name. */
    final Map<String, Hook> hooks = new ConcurrentHashMap<>();
    /** Callbacks that `next` passes over, unless it waits for them. */
    final Set<String> skipped = new HashSet<>();

    <T> T as(Class<T> type) {
        return type.cast(Proxy.newProxyInstance(Recorder.class.getClassLoader(), new Class<?>[] {type}, (self, method, arguments) -> {
            Callback callback = new Callback(method.getName(), arguments, Thread.currentThread());
            Hook hook = hooks.get(callback.name);
            heard.add(callback);
            if (hook != null) hook.run(callback);
            return null;
        }));
    }

    /** Fails if another callback comes first. */
    Callback next(String name) throws InterruptedException {
        for (;;) {
            Callback callback = Claims.take(heard, name);
            if (callback.name.equals(name)) return callback;
            Claims.check(skipped.contains(callback.name), "wanted " + name + ", not " + callback.name + Arrays.toString(callback.arguments));
        }
    }
}
