package sdkcheck;

import static sdkcheck.Report.ms;
import static sdkcheck.Report.must;

import com.alibaba.nacos.api.config.ConfigService;
import com.alibaba.nacos.api.exception.NacosException;
import com.alibaba.nacos.api.naming.NamingFactory;
import com.alibaba.nacos.api.naming.NamingService;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.net.http.HttpResponse;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;

/** Checks the SDK against a server that enforces authorization. */
final class Auth {
    private final Report report;
    private final boolean silent;
    private final int life = Integer.parseInt(System.getenv("AUTH_TOKEN_SECONDS"));

    /** Set silent for an SDK that does not report why a publish failed. */
    Auth(Report report, boolean silent) {
        this.report = report;
        this.silent = silent;
    }

    void run() {
        Account writer = Account.of("AUTH_WRITER");
        report.check("right password", () -> expect(writer, true, true));
        CompletableFuture<String> longer = background(() -> keepWriting(writer));
        CompletableFuture<String> token = background(() -> tokenEnds(writer));
        report.check("wrong password", () -> expect(Account.of("AUTH_WRONG"), false, false));
        report.check("no password", () -> expect(null, false, false));
        report.check("read permission only", () -> expect(Account.of("AUTH_READER"), true, false));
        report.check("no permission", () -> expect(Account.of("AUTH_NOBODY"), false, false));
        report.check("token expires", token::get);
        report.check("login again while running", longer::get);
    }

    private static CompletableFuture<String> background(Callable<String> work) {
        return CompletableFuture.supplyAsync(() -> {
            try {
                return work.call();
            } catch (Exception e) {
                throw new CompletionException(e);
            }
        }, r -> new Thread(r).start());
    }

    /**
     * Runs typical application calls with one account, and checks that reads and writes are allowed or denied as given.
     */
    private String expect(Account who, boolean read, boolean write) throws Exception {
        ConfigService config = Config.client("", who);
        NamingService naming = NamingFactory.createNamingService(Naming.properties("", who));
        String name = "sdk-by-" + (who == null ? "" : who.user);
        allowed("config read", read, () -> {
            Config.reads(config, "sdk-secret", "open sesame");
            return null;
        });
        allowed("config publish", write, () -> {
            if (!config.publishConfig(name, Config.GROUP, "x")) {
                throw silent ? new Unsaid() : new IllegalStateException("the SDK says that the publish failed");
            }
            return null;
        });
        allowed("service list", read, () -> naming.getServicesOfServer(1, 10));
        allowed("instance register", write, () -> {
            naming.registerInstance(name, Naming.instance(9400, Map.of()));
            return null;
        });
        config.shutDown();
        naming.shutDown();
        return null;
    }

    /** Indicates a failed publish for which the SDK reports no reason. */
    private static final class Unsaid extends Exception {
        private static final long serialVersionUID = 1;
    }

    private static void allowed(String what, boolean want, Callable<?> action) {
        Exception failed = null;
        try {
            // On a busy machine, a token can expire before it is used. Retry while the SDK logs in again.
            Wait.eventually(want ? Wait.within(0) : 0, action::call);
        } catch (Exception e) {
            failed = e;
        }
        must((failed == null) == want, what + ": allowed " + (failed == null) + ", want " + want + " (" + failed + ")");
        must(failed == null || failed instanceof NacosException && ((NacosException) failed).getErrCode() == 403 || failed instanceof Unsaid,
                what + " is refused otherwise than with 403: " + failed);
    }

    /** Uses one token until it expires and is rejected. */
    private String tokenEnds(Account who) throws Exception {
        long asked = System.nanoTime();
        HttpResponse<String> r = Http.request("POST", "/v1/auth/users/login",
                Map.of("username", who.user, "password", who.password), Map.of());
        long answered = System.nanoTime(); // the token was issued between these two times
        must(r.statusCode() == 200, "login: " + r.statusCode() + " " + r.body());
        JsonNode login = new ObjectMapper().readTree(r.body());
        long ttl = login.get("tokenTtl").asLong();
        must(ttl == life || ttl == life - 1, "tokenTtl is " + ttl + ", set are " + life);
        for (;;) {
            double least = ms(System.nanoTime() - answered) / 1000;
            r = Http.request("GET", "/v1/cs/configs", Map.of("dataId", "sdk-secret", "group", Config.GROUP,
                    "accessToken", login.get("accessToken").asText()), Map.of());
            double most = ms(System.nanoTime() - asked) / 1000;
            if (r.statusCode() != 200) {
                must(r.statusCode() == 403 && most >= life, "after " + most + " s: " + r.statusCode() + " " + r.body());
                return String.format("refused with 403 after %.1f s of %d", least, life);
            }
            must(least <= life + 2, "still taken after " + least + " s");
            TimeUnit.MILLISECONDS.sleep(200);
        }
    }

    /**
     * Publishes for longer than the token lifetime, to check that the SDK logs in again automatically. On a busy
     * machine, the login may be late, and requests are denied until then.
     */
    private String keepWriting(Account who) throws Exception {
        ConfigService config = Config.client("", who);
        long began = System.nanoTime();
        int n = 0;
        for (boolean last = false; !last;) {
            last = ms(System.nanoTime() - began) > life * 2500L;
            String content = Integer.toString(n++);
            try {
                Wait.eventually(Wait.within(0), () -> Config.publish(config, "sdk-long", content));
            } catch (Exception e) {
                throw new IllegalStateException("after " + ms(System.nanoTime() - began) / 1000 + " s: " + e, e);
            }
            TimeUnit.MILLISECONDS.sleep(500);
        }
        return n + " writes in " + life * 2.5 + " s";
    }
}
