package sdkcheck;

import com.alibaba.nacos.api.NacosFactory;
import com.alibaba.nacos.api.config.ConfigService;
import com.alibaba.nacos.api.config.listener.AbstractListener;
import com.alibaba.nacos.api.naming.NamingService;
import com.alibaba.nacos.api.naming.listener.NamingEvent;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/** Builds a state under the rate limit, and expects version 2 of every service and config after a restart. */
final class Limited {
    private static final String GROUP = "SDK_GROUP";

    private final Set<String> outdated = ConcurrentHashMap.newKeySet();

    void run(Report report) {
        report.check("start", this::buildState);
        report.check("complete after restart", () -> {
            report.ask("restart and change");
            Wait.eventually(Wait.PATIENCE_MS, () -> Report.must(outdated.isEmpty(), "outdated: " + outdated));
            return "";
        });
    }

    private String buildState() throws Exception {
        NamingService services = NacosFactory.createNamingService(Http.server());
        ConfigService configs = NacosFactory.createConfigService(Http.server());
        for (int i = 0; i < Integer.parseInt(System.getenv("STATE_SIZE")); i++) {
            String peer = "peer-" + i;
            String id = "config-" + i;
            outdated.addAll(Set.of(peer, id));
            services.registerInstance("own-" + i, "127.0.0.1", 80);
            services.subscribe(peer, event -> {
                if (((NamingEvent) event).getInstances().stream().anyMatch(x -> x.getPort() == 2)) {
                    outdated.remove(peer);
                }
            });
            Report.must("1".equals(configs.getConfig(id, GROUP, Wait.PATIENCE_MS)), id + " is missing");
            configs.addListener(id, GROUP, new AbstractListener() {
                @Override
                public void receiveConfigInfo(String content) {
                    if ("2".equals(content)) {
                        outdated.remove(id);
                    }
                }
            });
        }
        return "";
    }
}
