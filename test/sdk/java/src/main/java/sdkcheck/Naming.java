package sdkcheck;

import static sdkcheck.Report.ms;
import static sdkcheck.Report.must;

import com.alibaba.nacos.api.PropertyKeyConst;
import com.alibaba.nacos.api.exception.NacosException;
import com.alibaba.nacos.api.naming.NamingFactory;
import com.alibaba.nacos.api.naming.NamingMaintainFactory;
import com.alibaba.nacos.api.naming.NamingMaintainService;
import com.alibaba.nacos.api.naming.NamingService;
import com.alibaba.nacos.api.naming.listener.NamingEvent;
import com.alibaba.nacos.api.naming.pojo.Instance;
import com.alibaba.nacos.api.naming.pojo.ListView;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;

/** Checks service discovery. */
final class Naming {
    static final String ADDRESS = "127.0.0.1";

    private static final String SERVICE = "sdk-naming";
    private static final String LOST = "sdk-lost";
    private static final int ROUNDS = 5;
    private static final double PUSH_LIMIT_MS = 100; // from the write's response to the listener call
    private static final long WAIT_MS = Wait.within(10_000); // timeout for events that should arrive immediately
    private static final long BEAT_MS = 60_000;
    private static final int PORT = 9001;
    private static final int LIVE_PORT = 9301;
    private static final int DEAD_PORT = 9302;

    // An instance becomes unhealthy 15 s after its last heartbeat, and is removed after 30 s. The last heartbeat is
    // sent between the start of the process and the kill.
    private static final long UNHEALTHY_MS = 15_000;
    private static final long GONE_MS = 30_000;
    private static final long SWEEP_MS = 6_000; // the server checks for expiry at least every 5 s

    private static final Map<String, String> METADATA = Map.of("zone", "北京-1", "json", "{\"a\":[1,\"&=+%\"]}", "empty", "");

    private final Report report;
    private NamingService client;
    private NamingMaintainService maintain;

    Naming(Report report) {
        this.report = report;
    }

    static Properties properties(String namespace, Account who) {
        Properties p = new Properties();
        p.setProperty(PropertyKeyConst.SERVER_ADDR, Http.server());
        p.setProperty(PropertyKeyConst.NAMESPACE, namespace);
        if (who != null) {
            p.setProperty(PropertyKeyConst.USERNAME, who.user);
            p.setProperty(PropertyKeyConst.PASSWORD, who.password);
        }
        return p;
    }

    static Instance instance(int port, Map<String, String> metadata) {
        Instance i = new Instance();
        i.setIp(ADDRESS);
        i.setPort(port);
        i.setWeight(2.5);
        i.setClusterName("DEFAULT");
        i.setMetadata(new HashMap<>(metadata));
        return i;
    }

    /** Registers an instance that sends heartbeats until the process exits. */
    static void provide(String service, int port) throws NacosException {
        NamingFactory.createNamingService(properties("", null)).registerInstance(service, instance(port, Map.of()));
        System.out.println("registered");
    }

    /** An instance list that a subscription received. */
    private static final class Seen {
        final long at = System.nanoTime();
        final List<Instance> hosts;

        Seen(List<Instance> hosts) {
            this.hosts = hosts;
        }

        Instance port(int port) {
            return hosts.stream().filter(h -> h.getPort() == port).findFirst().orElse(null);
        }

        @Override
        public String toString() {
            return String.valueOf(hosts);
        }
    }

    /** Collects the instance lists that a listener receives. */
    private static final class Subscription {
        final LinkedBlockingQueue<Seen> events = new LinkedBlockingQueue<>();

        Subscription(NamingService client, String service) throws NacosException {
            client.subscribe(service, e -> events.add(new Seen(((NamingEvent) e).getInstances())));
        }

        Seen await(long limitMs, Predicate<Seen> fits) throws InterruptedException {
            return Wait.receive(limitMs, events, fits);
        }
    }

    void run() throws Exception {
        client = NamingFactory.createNamingService(properties("", null));
        maintain = NamingMaintainFactory.createMaintainService(properties("", null));
        report.check("register", () -> {
            client.registerInstance(SERVICE, instance(PORT, METADATA));
            return null;
        });
        CompletableFuture<String> minder = CompletableFuture.supplyAsync(this::mind);
        report.check("list", this::listed);
        Subscription[] sub = new Subscription[1];
        if (!report.check("subscribe", () -> {
            sub[0] = new Subscription(client, SERVICE);
            sub[0].await(WAIT_MS, s -> s.port(PORT) != null);
            return null;
        })) {
            return;
        }
        toldOfWrites(sub[0]);
        report.check("told: many at once", () -> toldOfMany(sub[0]));
        Lost lost = new Lost();
        report.check("list services", () -> {
            ListView<String> list = client.getServicesOfServer(1, 100);
            must(list.getCount() == 2 && list.getData().containsAll(List.of(SERVICE, LOST)), "listed: " + list);
            return null;
        });
        report.check("namespace", this::otherNamespace);
        lost.checks();
        report.check("healthy for 60 s", minder::get);
        report.check("deregister", () -> {
            client.deregisterInstance(SERVICE, ADDRESS, PORT, "DEFAULT");
            sub[0].await(WAIT_MS, s -> s.hosts.isEmpty());
            List<Instance> hosts = direct(client, SERVICE);
            must(hosts.isEmpty(), "still listed: " + hosts);
            return null;
        });
    }

    /** Returns the instances from the server, bypassing the SDK's cache. */
    private static List<Instance> direct(NamingService c, String service) throws NacosException {
        return c.getAllInstances(service, new ArrayList<>(), false);
    }

    private String listed() throws NacosException {
        List<Instance> hosts = direct(client, SERVICE);
        must(hosts.size() == 1, "listed: " + hosts);
        Instance h = hosts.get(0);
        must(h.getIp().equals(ADDRESS) && h.getPort() == PORT && h.getClusterName().equals("DEFAULT") && h.getWeight() == 2.5
                && h.isHealthy() && h.isEnabled() && h.isEphemeral() && h.getMetadata().equals(METADATA),
                "listed otherwise than registered: " + h);
        return null;
    }

    /** Checks every second that the instance is listed as healthy. */
    private String mind() {
        long began = System.nanoTime();
        int looks = 0;
        while (System.nanoTime() - began < TimeUnit.MILLISECONDS.toNanos(BEAT_MS)) {
            try {
                TimeUnit.SECONDS.sleep(1);
                List<Instance> hosts = direct(client, SERVICE);
                must(hosts.stream().anyMatch(h -> h.getPort() == PORT && h.isHealthy()), "listed: " + hosts);
            } catch (NacosException | InterruptedException e) {
                throw new IllegalStateException(e);
            }
            looks++;
        }
        return looks + " looks in " + (System.nanoTime() - began) / 1_000_000_000L + " s";
    }

    /** Measures the delay from a write's response to the listener call. */
    private void toldOfWrites(Subscription sub) {
        List<Double> fresh = new ArrayList<>();
        List<Double> changed = new ArrayList<>();
        List<Double> gone = new ArrayList<>();
        Exception[] failed = new Exception[1];
        try {
            for (int port = 9010; port < 9010 + ROUNDS; port++) {
                int p = port;
                Instance i = instance(p, Map.of("v", "1"));
                client.registerInstance(SERVICE, i);
                fresh.add(told(sub, s -> s.port(p) != null));
                i.setMetadata(new HashMap<>(Map.of("v", "2")));
                i.setWeight(7);
                maintain.updateInstance(SERVICE, i);
                changed.add(told(sub, s -> s.port(p) != null && "2".equals(s.port(p).getMetadata().get("v"))
                        && s.port(p).getWeight() == 7));
                client.deregisterInstance(SERVICE, ADDRESS, p, "DEFAULT");
                gone.add(told(sub, s -> s.port(p) == null));
            }
        } catch (Exception e) {
            failed[0] = e;
        }
        report.check("told: new", () -> judge(fresh, failed[0]));
        report.check("told: changed", () -> judge(changed, failed[0]));
        report.check("told: deregistered", () -> judge(gone, failed[0]));
    }

    /** Returns the milliseconds until the listener receives a matching list. Call it right after a write returns. */
    private static double told(Subscription sub, Predicate<Seen> fits) throws InterruptedException {
        long answered = System.nanoTime();
        return Math.max(0, ms(sub.await(WAIT_MS, fits).at - answered));
    }

    /** Reports the median of the rounds. Only "make timed" compares it with the limit. */
    private static String judge(List<Double> times, Exception failed) throws Exception {
        if (times.size() < ROUNDS) {
            throw failed;
        }
        Collections.sort(times);
        double median = times.get(ROUNDS / 2);
        String text = String.format("%.1f ms after the write's answer (median of %d, slowest %.1f)", median, ROUNDS,
                times.get(ROUNDS - 1));
        must(!Wait.TIMED || median <= PUSH_LIMIT_MS, text);
        return text;
    }

    /** Registers enough instances for the push datagram to be compressed. */
    private String toldOfMany(Subscription sub) throws Exception {
        int n = 12;
        for (int i = 0; i < n; i++) {
            client.registerInstance(SERVICE, instance(9100 + i, METADATA));
        }
        double told = told(sub, s -> s.hosts.size() == n + 1);
        for (int i = 0; i < n; i++) {
            client.deregisterInstance(SERVICE, ADDRESS, 9100 + i, "DEFAULT");
        }
        sub.await(WAIT_MS, s -> s.hosts.size() == 1);
        return String.format("%d instances, %.1f ms", n, told);
    }

    private String otherNamespace() throws NacosException {
        NamingService spaced = NamingFactory.createNamingService(properties("sdk-space", null));
        spaced.registerInstance("sdk-spaced", instance(9200, Map.of()));
        List<Instance> there = direct(spaced, "sdk-spaced");
        List<Instance> here = direct(client, "sdk-spaced");
        must(there.size() == 1 && here.isEmpty(), "in its namespace: " + there + ", in the public one: " + here);
        spaced.deregisterInstance("sdk-spaced", ADDRESS, 9200, "DEFAULT");
        return null;
    }

    /** Tracks the expiry of an instance whose process is killed, while another instance stays alive. */
    private final class Lost {
        private final long began = System.nanoTime();
        private Subscription sub;
        private long killed;
        private Exception failed;

        Lost() throws Exception {
            Process provider = new ProcessBuilder(ProcessHandle.current().info().command().orElse("java"), "-Xmx128m", "-cp",
                    System.getProperty("java.class.path"), Main.class.getName(), "provider", LOST, Integer.toString(DEAD_PORT))
                    .redirectError(ProcessBuilder.Redirect.INHERIT).redirectOutput(ProcessBuilder.Redirect.DISCARD).start();
            try {
                client.registerInstance(LOST, instance(LIVE_PORT, Map.of()));
                sub = new Subscription(client, LOST);
                sub.await(Wait.PATIENCE_MS, s -> s.port(DEAD_PORT) != null && s.port(DEAD_PORT).isHealthy());
            } catch (Exception e) {
                failed = e;
            }
            provider.destroyForcibly();
            killed = System.nanoTime();
        }

        void checks() {
            report.check("told: beats stopped, unhealthy",
                    after(UNHEALTHY_MS, s -> s.port(DEAD_PORT) != null && !s.port(DEAD_PORT).isHealthy()));
            report.check("select healthy", () -> {
                List<Instance> healthy = client.selectInstances(LOST, true);
                List<Instance> other = client.selectInstances(LOST, false);
                must(healthy.size() == 1 && healthy.get(0).getPort() == LIVE_PORT, "healthy: " + healthy);
                must(other.size() == 1 && other.get(0).getPort() == DEAD_PORT, "not healthy: " + other);
                must(client.selectOneHealthyInstance(LOST).getPort() == LIVE_PORT, "one healthy: another");
                return null;
            });
            report.check("told: beats stopped, lost", after(GONE_MS, s -> s.port(DEAD_PORT) == null && s.port(LIVE_PORT) != null));
        }

        private Callable<String> after(long silenceMs, Predicate<Seen> fits) {
            return () -> {
                if (failed != null) {
                    throw failed;
                }
                long left = silenceMs + SWEEP_MS - TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - killed);
                long at = sub.await(Wait.within(left), fits).at;
                String text = String.format("%.1f s after the kill", ms(at - killed) / 1000);
                must(ms(at - began) >= silenceMs, text + ", before " + silenceMs + " ms of silence");
                return text;
            };
        }
    }
}
