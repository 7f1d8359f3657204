package check;

import static check.Driver.*;
import static check.Rules.obeys;

import java.util.HashMap;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.dubbo.config.ApplicationConfig;
import org.apache.dubbo.config.ProtocolConfig;
import org.apache.dubbo.config.ReferenceConfig;
import org.apache.dubbo.config.RegistryConfig;
import org.apache.dubbo.config.ServiceConfig;
import org.apache.dubbo.config.bootstrap.DubboBootstrap;
import org.apache.dubbo.rpc.RpcContext;
import org.apache.dubbo.rpc.RpcException;
import org.apache.dubbo.rpc.model.FrameworkModel;

/** Checks that a Dubbo consumer applies the rules from the rule editors. Its two providers return "prod" and "gray". */
public final class DubboRules {
  private static final String PROVIDER = NAME + "-provider";
  private static final Rules TAGS = new Rules("dubbo", PROVIDER + ".tag-router");
  private static final Rules OF_APPLICATION = new Rules("dubbo", PROVIDER + ".condition-router");
  private static final Rules OF_SERVICE = new Rules("dubbo", "check.Routed:1.0:eu.condition-router");
  private static final Rules OVERRIDES = new Rules("dubbo", "check.Routed:1.0:eu.configurators");

  private final Routed remote;

  public record Provider(String env) implements Routed {}

  public static void main(String[] args) {
    drive(DubboRules::new);
  }

  private DubboRules() {
    sayVersions("dubbo");
    provider(PORT, "prod", "a");
    provider(PORT + 1, "gray", "b");
    ReferenceConfig<Routed> reference = new ReferenceConfig<>();
    reference.setInterface(Routed.class);
    reference.setVersion("1.0");
    reference.setGroup("eu");
    reference.setScope("remote");
    reference.setCheck(false);
    reference.setTimeout(LIMIT_SECONDS * 1000);
    reference.setLoadbalance("roundrobin");
    reference.setParameters(new HashMap<>(Map.of("zone", "a")));
    application(NAME + "-consumer").reference(reference).start();
    remote = reference.get();
    check("condition", this::condition);
    check("tag", this::tag);
    check("keep a zone", this::zone);
    check("shift 10 %", this::shift);
    check("mock by configurator", this::mock);
  }

  private static DubboBootstrap application(String name) {
    String[] nodes = ADDR.split(",", 2);
    String address = "nacos://" + nodes[0] + "?username=" + USERNAME + "&password=" + PASSWORD + (nodes.length > 1 ? "&backup=" + nodes[1] : "");
    ApplicationConfig application = new ApplicationConfig(name);
    application.setQosEnable(false);
    application.setMetadataType("remote");
    return DubboBootstrap.newInstance(new FrameworkModel()).application(application).registry(new RegistryConfig(address));
  }

  private static void provider(int port, String env, String zone) {
    ServiceConfig<Routed> service = new ServiceConfig<>();
    service.setInterface(Routed.class);
    service.setVersion("1.0");
    service.setGroup("eu");
    service.setWarmup(1);
    service.setRef(new Provider(env));
    service.setParameters(new HashMap<>(Map.of("env", env, "zone", zone)));
    DubboBootstrap provider = application(PROVIDER);
    // When a tag rule arrives, Dubbo matches the labels of an instance but not the parameters of its services.
    provider.getApplicationModel().modelEnvironment().updateAppConfigMap(Map.of("dubbo.labels", "env=" + env));
    provider.protocol(new ProtocolConfig("dubbo", port)).service(service).start();
  }

  /** Makes several calls with a tag, which may be null, and returns the distinct responses. */
  private String answers(String tag) {
    return Stream.generate(() -> {
      RpcContext.getClientAttachment().setAttachment("dubbo.tag", tag);
      try {
        return remote.env();
      } catch (RpcException e) {
        return "failed";
      }
    }).limit(8).distinct().sorted().collect(Collectors.joining(","));
  }

  private void remove(Rules rules) throws Exception {
    rules.remove();
    until("without " + rules.dataId(), "gray,prod", () -> answers(null));
  }

  private static void route(String condition) throws Exception {
    OF_SERVICE.publish("{'configVersion':'v3.0','scope':'service','key':'eu/check.Routed:1.0','force':true,'conditions':['%s']}".formatted(condition));
  }

  private void condition() throws Exception {
    until("without rules", "gray,prod", () -> answers(null));
    route("=> env=prod");
    until("the first rule, while the client may be reconnecting", "prod", () -> answers(null));
    route("method=env => env=gray");
    obeys("condition", "gray", () -> answers(null));
    Rules.intend("mode=enforce&default=deny&allow=app:web,app:cart&deny=&dubbo=" + PROVIDER);
    obeys("an intention that allows others", "failed", () -> answers(null));
    Rules.intend("allow=app:web,app:" + NAME + "-consumer");
    obeys("an intention that allows this consumer", "gray", () -> answers(null));
    Rules.intend("mode=observe");
    remove(OF_SERVICE);
  }

  private void tag() throws Exception {
    TAGS.publish("{'configVersion':'v3.0','key':'%s','force':true,'tags':[{'name':'canary','match':[{'key':'env','value':{'exact':'gray'}}]}]}".formatted(PROVIDER));
    obeys("tag", "gray", () -> answers("canary"));
    expect("calls without the tag", "prod", answers(null));
    remove(TAGS);
  }

  private static void shift(int percent) throws Exception {
    OF_APPLICATION.preset("shift", "{'parameter':'env','stable':'prod','canary':'gray','percent':%d}".formatted(percent));
  }

  private void zone() throws Exception {
    OF_APPLICATION.preset("keep-zone", "{'parameter':'zone'}");
    obeys("zone", "prod", () -> answers(null));
    remove(OF_APPLICATION);
  }

  private void shift() throws Exception {
    shift(100);
    obeys("all shifted", "gray", () -> answers(null));
    expect("calls to the old version at 100 %", 0L, Stream.generate(remote::env).limit(1000).filter("prod"::equals).count());
    shift(10);
    obeys("a tenth shifted", true, () -> answers(null).contains("prod"));
    long gray = Stream.generate(remote::env).limit(1000).filter("gray"::equals).count();
    expect(gray + " of 1000 is within five standard deviations of 100", true, Math.abs(gray - 100) < 50);
    Rules.intend("mode=enforce&default=allow&deny=app:" + NAME + "-consumer&dubbo=" + PROVIDER);
    obeys("an intention among weighted conditions", "failed", () -> answers(null));
    Rules.intend("mode=observe");
    remove(OF_APPLICATION);
  }

  private void mock() throws Exception {
    OVERRIDES.preset("mock", "{'result':'forced','always':true}");
    obeys("forced mock", "forced", () -> answers(null));
    OVERRIDES.preset("mock", "{'result':'fallback'}");
    obeys("mock while providers answer", "gray,prod", () -> answers(null));
    route("=> env=none");
    obeys("mock without providers", "fallback", () -> answers(null));
    OVERRIDES.remove();
    obeys("deleted mock", "failed", () -> answers(null));
    remove(OF_SERVICE);
  }
}
