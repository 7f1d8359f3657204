package sdkcheck;

import static sdkcheck.Report.must;

import com.alibaba.nacos.api.naming.NamingFactory;
import com.alibaba.nacos.api.naming.NamingService;
import com.alibaba.nacos.api.naming.pojo.Instance;
import java.io.File;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;

/** Checks a consumer that looks up its provider every 50 ms while all servers are repeatedly killed and restarted. */
final class Restart {
    private static final String SERVICE = "sdk-restart";
    private static final int LIVE = 9401;
    private static final int DEAD = 9402;
    private static final long EVERY_MS = 50;
    private static final long GONE_MS = Wait.within(25_000); // the 15 s instance timeout, plus time to notify the SDK

    private final Report report;
    private final String main; // the main class of a provider process
    private final AtomicInteger calls = new AtomicInteger();
    private final AtomicInteger without = new AtomicInteger();
    private volatile String first = "";
    private NamingService consumer;
    private Process other;

    Restart(Report report, Class<?> main) {
        this.report = report;
        this.main = main.getName();
    }

    void run() {
        boolean ready = report.check("register", () -> {
            NamingFactory.createNamingService(Naming.properties("", null)).registerInstance(SERVICE, Naming.instance(LIVE, Map.of()));
            other = new ProcessBuilder(System.getProperty("java.home") + File.separator + "bin" + File.separator + "java", "-Xmx64m",
                    "-cp", System.getProperty("java.class.path"), main, "provider", SERVICE, String.valueOf(DEAD))
                    .redirectErrorStream(true).redirectOutput(ProcessBuilder.Redirect.DISCARD).start();
            consumer = NamingFactory.createNamingService(Naming.properties("", null));
            awaitListed(Wait.PATIENCE_MS, 2);
            return null;
        });
        if (!ready) {
            return;
        }
        Thread caller = new Thread(this::call);
        caller.setDaemon(true);
        caller.start();
        int rounds = Integer.parseInt(System.getenv().getOrDefault("PHAROS_RESTARTS", "2"));
        report.check("restarts", () -> {
            for (int i = 1; i <= rounds; i++) {
                report.ask("kill all");
                Thread.sleep(500 + 700 * (i % 3));
                if (i == rounds) {
                    other.destroyForcibly().waitFor();
                }
                report.ask("start all");
                if (i < rounds) {
                    Thread.sleep(3_000 + 2_500 * (i % 3)); // the next kill comes before, during or after the SDKs reconnect
                }
            }
            return rounds + " kills";
        });
        report.check("dead provider gone", () -> "after " + awaitListed(GONE_MS, 1) + " ms");
        report.check("never without the other one", () -> {
            must(without.get() == 0, without + " of " + calls + " lists, first " + first);
            return calls + " lists";
        });
    }

    private List<Instance> listed() throws Exception {
        return consumer.selectInstances(SERVICE, true); // subscribes and reads the SDK's cache, as real consumers do
    }

    private void call() {
        long began = System.nanoTime();
        for (;;) {
            String wrong = null;
            try {
                List<Instance> all = listed();
                if (all.stream().noneMatch(i -> i.getPort() == LIVE)) {
                    wrong = all.toString();
                }
                Thread.sleep(EVERY_MS);
            } catch (Exception e) {
                wrong = e.toString();
            }
            calls.incrementAndGet();
            if (wrong != null && without.incrementAndGet() == 1) {
                first = wrong + " after " + (System.nanoTime() - began) / 1_000_000 + " ms";
            }
        }
    }

    private long awaitListed(long limitMs, int n) throws Exception {
        return Wait.eventually(limitMs, () -> {
            List<Instance> all = listed();
            must(all.size() == n, "listed are " + all);
        });
    }
}
