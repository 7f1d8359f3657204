package sdkcheck;

import java.util.concurrent.BlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;

/** Helpers that wait for a condition instead of a fixed duration. Only "make timed" enforces time limits. */
final class Wait {
    /** The timeout that ends a hung wait. It is not a performance limit. */
    static final long PATIENCE_MS = 120_000;
    static final boolean TIMED = !System.getenv().getOrDefault("TIMED", "").isEmpty();

    private Wait() {
    }

    interface Call {
        void run() throws Exception;
    }

    /** Returns limitMs under "make timed", and PATIENCE_MS otherwise. */
    static long within(long limitMs) {
        return TIMED ? limitMs : PATIENCE_MS;
    }

    /**
     * Retries a call until it succeeds, and returns the elapsed milliseconds. After the limit, it rethrows the
     * exception.
     */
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

    /** Returns the next matching value from the queue. */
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
