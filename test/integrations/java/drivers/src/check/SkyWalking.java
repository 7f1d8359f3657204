package check;

import static check.Driver.*;

import com.alibaba.nacos.api.NacosFactory;
import java.net.URI;
import java.util.List;
import java.util.Set;
import org.apache.skywalking.oap.server.cluster.plugin.nacos.ClusterModuleNacosConfig;
import org.apache.skywalking.oap.server.cluster.plugin.nacos.NacosCoordinator;
import org.apache.skywalking.oap.server.configuration.nacos.NacosConfigWatcherRegister;
import org.apache.skywalking.oap.server.configuration.nacos.NacosServerSettings;
import org.apache.skywalking.oap.server.core.cluster.RemoteInstance;
import org.apache.skywalking.oap.server.core.remote.client.Address;
import org.apache.skywalking.oap.server.library.module.ModuleManager;
import org.apache.skywalking.oap.server.library.module.ModuleProviderHolder;
import org.apache.skywalking.oap.server.telemetry.none.NoneTelemetryProvider;

/** Drives the cluster and configuration plugins of SkyWalking's OAP server, without the rest of that server. */
public final class SkyWalking {
  public static void main(String[] args) {
    drive(() -> {
      sayVersions("cluster-nacos-plugin");
      cluster();
      configuration();
    });
  }

  private static void cluster() throws Exception {
    var telemetry = new NoneTelemetryProvider();
    telemetry.prepare();
    var modules = new ModuleManager(NAME) {
      @Override
      public ModuleProviderHolder find(String name) {
        return () -> telemetry; // the only module that the coordinator requests
      }
    };
    var config = new ClusterModuleNacosConfig();
    config.setServiceName(NAME);
    var coordinator = new NacosCoordinator(modules, NacosFactory.createNamingService(settings()), config);
    coordinator.registerWatcher(nodes -> say("instances", members(nodes, false)));
    coordinator.start();
    coordinator.registerRemote(new RemoteInstance(new Address(HOST, PORT, true)));
    say("registered", GROUP, NAME);
    say("watching", GROUP, NAME);
    // The peers belong to the same service, so a healthy instance alone does not prove that the registration succeeded.
    check("own membership", () -> until("itself", String.valueOf(PORT), () -> members(coordinator.queryRemoteNodes(), true)));
  }

  private static String members(List<RemoteInstance> nodes, boolean self) {
    return ports(nodes.stream().map(RemoteInstance::getAddress).filter(a -> a.isSelf() == self).toList(), Address::getPort);
  }

  private static void configuration() throws Exception {
    URI server = URI.create("//" + ADDR);
    var config = new NacosServerSettings();
    config.setServerAddr(server.getHost());
    config.setPort(server.getPort());
    config.setGroup("skywalking");
    config.setUsername(USERNAME);
    config.setPassword(PASSWORD);
    var register = new NacosConfigWatcherRegister(config);
    String key = "agent-analyzer.default.slowDBAccessThreshold";
    say("listening", "skywalking", key);
    poll("config", () -> register.readConfig(Set.of(key)).orElseThrow().getItems().get(0).getValue());
  }
}
