package sdkcheck;

import static sdkcheck.Report.must;

import com.alibaba.nacos.api.config.ConfigService;
import com.alibaba.nacos.api.config.listener.Listener;
import com.alibaba.nacos.api.naming.NamingFactory;
import com.alibaba.nacos.api.naming.NamingService;
import com.alibaba.nacos.api.naming.listener.NamingEvent;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;

/** Checks that a client of a three-node cluster keeps working while each node fails in turn. */
final class Cluster {
    private static final String SERVICE = "sdk-cluster";
    private static final String VISITED = "sdk-visited";
    private static final String DATA_ID = "sdk-watched.yaml";
    private static final long LOSS_MS = 8_000; // how long to call while a node is down; exceeds the failure detection time
    private static final long BACK_MS = 3_000;
    private static final long SLOW_MS = 3_000; // the shortest SDK timeout
    private static final long BEHIND_MS = Wait.within(1_000); // maximum staleness of a read from another node
    private static final long FIRST_MS = Wait.within(10_000);
    private static final long TOLD_MS = Wait.within(15_000);

    private final Report report;
    private final AtomicInteger empty = new AtomicInteger(); // number of empty instance lists received
    private final long patienceMs; // how long to retry a call while the SDK fails over to another node
    private NamingService naming;
    private NamingService other; // registers the second instance, as a connection has one instance per service
    private ConfigService config;
    private volatile String told = "";
    private int version;

    Cluster(Report report, long patienceMs) {
        this.report = report;
        this.patienceMs = patienceMs;
    }

    void run() {
        boolean ready = report.check("register", () -> {
            naming = NamingFactory.createNamingService(Naming.properties("", null));
            naming.registerInstance(SERVICE, Naming.instance(9001, Map.of()));
            other = NamingFactory.createNamingService(Naming.properties("", null));
            other.registerInstance(SERVICE, Naming.instance(9002, Map.of()));
            naming.subscribe(SERVICE, e -> {
                if (((NamingEvent) e).getInstances().isEmpty()) {
                    empty.incrementAndGet();
                }
            });
            Wait.eventually(FIRST_MS, this::listed);
            empty.set(0); // ignore empty lists from before the first complete list
            return null;
        });
        ready = ready && report.check("publish", () -> {
            config = Config.client("", null);
            unhurried(this::publish);
            config.addListener(DATA_ID, Config.GROUP, new Listener() {
                @Override
                public Executor getExecutor() {
                    return null;
                }

                @Override
                public void receiveConfigInfo(String content) {
                    told = content;
                }
            });
            return null;
        });
        if (!ready) {
            return;
        }
        for (int n = 1; n <= Http.server().split(",").length; n++) {
            int node = n;
            report.check("node " + n + " lost", () -> during("kill " + node, LOSS_MS));
            report.check("node " + n + " back", () -> during("start " + node, BACK_MS));
        }
        report.check("listener told", () -> {
            unhurried(this::publish);
            Wait.eventually(TOLD_MS, () -> must(told.equals(content()), "told of " + told + ", written was " + content()));
            return null;
        });
        report.check("never an empty list", () -> {
            must(empty.get() == 0, "told of an empty list " + empty.get() + " times");
            return null;
        });
        report.check("deregister", () -> {
            other.deregisterInstance(SERVICE, Naming.ADDRESS, 9002);
            return null;
        });
    }

    /**
     * Requests an action on a node, and keeps making calls for limitMs. No call may fail for longer than patienceMs.
     */
    private String during(String what, long limitMs) throws Exception {
        report.ask(what);
        long began = System.nanoTime();
        long slowest = 0;
        int calls = 0;
        Map<String, Wait.Call> all = Map.of("publish", this::publish, "list", this::listed, "register", this::visit);
        while (System.nanoTime() - began < TimeUnit.MILLISECONDS.toNanos(limitMs)) {
            for (Map.Entry<String, Wait.Call> call : all.entrySet()) {
                long at = System.nanoTime();
                try {
                    unhurried(call.getValue());
                } catch (Exception e) {
                    throw new IllegalStateException(
                            call.getKey() + ", " + (at - began) / 1_000_000 + " ms after it, call " + calls + ": " + e, e);
                }
                slowest = Math.max(slowest, System.nanoTime() - at);
                calls++;
            }
            Thread.sleep(200);
        }
        return calls + " rounds of calls, the slowest " + slowest / 1_000_000 + " ms";
    }

    private String content() {
        return "v: " + version;
    }

    /** Publishes the next version, which must be readable from any node shortly afterward. */
    private void publish() throws Exception {
        version++;
        must(config.publishConfig(DATA_ID, Config.GROUP, content()), "the SDK says that the publish failed");
        Wait.eventually(BEHIND_MS, () -> Config.reads(config, DATA_ID, content()));
    }

    /** Queries a server for the service, and checks that both instances are listed. */
    private void listed() throws Exception {
        List<?> hosts = naming.selectInstances(SERVICE, true, false);
        if (hosts.isEmpty() && version > 0) {
            empty.incrementAndGet();
        }
        must(hosts.size() == 2, "listed are " + hosts);
    }

    private void visit() throws Exception {
        naming.registerInstance(VISITED, Naming.instance(9003, Map.of()));
        naming.deregisterInstance(VISITED, Naming.ADDRESS, 9003);
    }

    /** Retries a call that timed out, which can happen on a busy machine. A call that fails sooner was rejected. */
    private void unhurried(Wait.Call call) throws Exception {
        Exception[] refused = new Exception[1];
        Wait.eventually(Wait.within(patienceMs), () -> {
            long began = System.nanoTime();
            try {
                call.run();
            } catch (Exception e) {
                if (patienceMs > 0 || Report.ms(System.nanoTime() - began) >= SLOW_MS) {
                    throw e;
                }
                refused[0] = e;
            }
        });
        if (refused[0] != null) {
            throw refused[0];
        }
    }
}
