package sdkcheck;

import java.util.concurrent.BlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;

/** How the checks wait: for an event. Only make timed judges how soon it comes. */
final class Wait {
    /** Ends the wait for what never comes. It judges no speed. */
    static final long PATIENCE_MS = 120_000;
    static final boolean TIMED = !System.getenv().getOrDefault("TIMED", "").isEmpty();

    private Wait() {
    }

    interface Call {
        void run() throws Exception;
    }

    /** How long to wait for what an idle machine does within the limit. */
    static long within(long limitMs) {
        return TIMED ? limitMs : PATIENCE_MS;
    }

    /** Calls until nothing is thrown, and gives the milliseconds that it took. After the limit it throws on. */
    static long eventually(long limitMs, Call call) throws Exception {
        for (long began = System.nanoTime();; Thread.sleep(100)) {
            try {
                call.run();
                return (long) Report.ms(System.nanoTime() - began);
            } catch (Exception e) {
                if (Report.ms(System.nanoTime() - began) >= limitMs) {
                    throw e;
                }
            }
        }
    }

    /** Takes the next value that fits. */
    static <T> T receive(long limitMs, BlockingQueue<T> queue, Predicate<T> fits) throws InterruptedException {
        long end = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(limitMs);
        for (T last = null;;) {
            T next = queue.poll(end - System.nanoTime(), TimeUnit.NANOSECONDS);
            if (next == null) {
                throw new IllegalStateException(String.format("not told within %d ms; last told: %.300s", limitMs, last));
            }
            if (fits.test(next)) {
                return next;
            }
            last = next;
        }
    }
}
