package check;

import static check.Driver.*;

import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.dubbo.common.URL;
import org.apache.dubbo.common.config.configcenter.DynamicConfiguration;
import org.apache.dubbo.common.utils.NetUtils;
import org.apache.dubbo.config.ApplicationConfig;
import org.apache.dubbo.config.ProtocolConfig;
import org.apache.dubbo.config.ReferenceConfig;
import org.apache.dubbo.config.RegistryConfig;
import org.apache.dubbo.config.ServiceConfig;
import org.apache.dubbo.config.bootstrap.DubboBootstrap;
import org.apache.dubbo.registry.Registry;
import org.apache.dubbo.registry.support.RegistryManager;
import org.apache.dubbo.rpc.RpcContext;
import org.apache.dubbo.rpc.model.ApplicationModel;
import org.apache.dubbo.rpc.model.FrameworkModel;

/**
 * Drives Dubbo providers and a consumer. Each has its own framework model, so they can discover each other only through
 * the server.
 */
public final class Dubbo {
  private static final String PROVIDER = NAME + "-provider";

  private final Where remote;
  private final DynamicConfiguration centre;
  private int nextPort = PORT + 2;

  public record Here(int port) implements Where {}

  public static void main(String[] args) {
    drive(Dubbo::new);
  }

  private Dubbo() {
    sayVersions("dubbo");
    provider(PROVIDER, PORT);
    provider(PROVIDER, PORT + 1);
    say("registered", GROUP, PROVIDER);

    ReferenceConfig<Where> reference = new ReferenceConfig<>();
    reference.setInterface(Where.class);
    reference.setScope("remote");
    reference.setCheck(false);
    reference.setTimeout(LIMIT_SECONDS * 1000);
    ApplicationModel consumer = application(NAME + "-consumer").reference(reference).start().getApplicationModel();
    remote = reference.get();
    centre = consumer.modelEnvironment().getDynamicConfiguration().orElseThrow();
    centre.addListener(NAME, "dubbo", event -> say("config", event.getContent()));
    say("listening", "dubbo", NAME);
    watchPeers(consumer);

    check("remote calls", () -> until("who answers", Set.of(PORT, PORT + 1), () -> answering(null)));
    check("tag rule", this::tagRule);
    check("metadata report", this::newApplication);
  }

  private static DubboBootstrap application(String name) {
    String[] nodes = ADDR.split(",", 2);
    String address = "nacos://" + nodes[0] + "?username=" + USERNAME + "&password=" + PASSWORD
        + (nodes.length > 1 ? "&backup=" + nodes[1] : "");
    ApplicationConfig application = new ApplicationConfig(name);
    application.setQosEnable(false);
    // With these two settings, a consumer can find a provider only through the mapping and metadata on the server.
    application.setRegisterMode("instance");
    application.setMetadataType("remote");
    // Dubbo also uses the registry as its config center and for its metadata report.
    return DubboBootstrap.newInstance(new FrameworkModel()).application(application).registry(new RegistryConfig(address));
  }

  private static DubboBootstrap provider(String name, int port) {
    ServiceConfig<Where> service = new ServiceConfig<>();
    service.setInterface(Where.class);
    service.setRef(new Here(port));
    return application(name).protocol(new ProtocolConfig("dubbo", port)).service(service).start();
  }

  /** Watches the harness's peer instances with interface-level discovery, because they report no metadata. */
  private static void watchPeers(ApplicationModel consumer) {
    Registry registry = RegistryManager.getInstance(consumer).getRegistries().stream()
        .filter(r -> !r.isServiceDiscovery()).findFirst().orElseThrow();
    registry.subscribe(URL.valueOf("consumer://" + HOST + "/check.Peer?interface=check.Peer&category=providers"),
        urls -> say("instances", ports(urls, URL::getPort)));
    say("watching", GROUP, "providers:check.Peer::", """
        {"protocol":"dubbo","path":"check.Peer","interface":"check.Peer","category":"providers"}""");
  }

  /** Makes 40 calls with a tag, which may be null, and returns the ports that responded. */
  private Set<Integer> answering(String tag) {
    return Stream.generate(() -> {
      RpcContext.getClientAttachment().setAttachment("dubbo.tag", tag);
      return remote.port();
    }).limit(40).collect(Collectors.toSet());
  }

  private void publishTagRule(boolean enabled) {
    expect("publishConfig", true, centre.publishConfig(PROVIDER + ".tag-router", "dubbo", """
        key: %s
        enabled: %b
        force: true
        tags:
          - name: gray
            addresses: ["%s:%d"]
        """.formatted(PROVIDER, enabled, NetUtils.getLocalHost(), PORT)));
  }

  private void tagRule() throws Exception {
    publishTagRule(true);
    until("who answers calls with the tag", Set.of(PORT), () -> answering("gray"));
    expect("who answers calls without it", Set.of(PORT + 1), answering(null));
    publishTagRule(false);
    until("who answers with the rule disabled", Set.of(PORT, PORT + 1), () -> answering(null));
  }

  /**
   * Checks that the consumer discovers a new application, which adds itself to the interface mapping by
   * compare-and-set.
   */
  private void newApplication() throws Exception {
    int port = nextPort++; // the framework model keeps the port of a destroyed application
    DubboBootstrap added = provider(fresh("added"), port);
    until("who answers with a new application", Set.of(PORT, PORT + 1, port), () -> answering(null));
    added.destroy();
    until("who answers after its shutdown", Set.of(PORT, PORT + 1), () -> answering(null));
  }
}
