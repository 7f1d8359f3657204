package check;

import static check.Driver.*;

import com.alibaba.nacos.api.NacosFactory;
import com.alibaba.nacos.api.config.ConfigService;
import com.alibaba.nacos.api.config.listener.AbstractListener;
import com.alibaba.nacos.api.exception.NacosException;
import com.alibaba.nacos.api.naming.NamingService;
import com.alibaba.nacos.api.naming.listener.NamingEvent;
import com.alibaba.nacos.api.naming.pojo.Instance;

/** Drives nacos-client, using only the methods that all its versions support. */
public final class Client {
  final NamingService naming = NacosFactory.createNamingService(settings());
  final ConfigService configs = NacosFactory.createConfigService(settings());

  public static void main(String[] args) {
    drive(Client::new);
  }

  Client() throws NacosException {
    say("version", version("nacos-client"));
    naming.registerInstance(NAME, HOST, PORT);
    say("registered", GROUP, NAME);
    naming.subscribe(PEER, event -> say("instances", ports(((NamingEvent) event).getInstances(), Instance::getPort)));
    say("watching", GROUP, PEER);
    configs.addListener(NAME, GROUP, new AbstractListener() {
      @Override
      public void receiveConfigInfo(String content) {
        say("config", content);
      }
    });
    say("listening", GROUP, NAME);
    check("publish and remove", this::publish);
    check("deregister", this::deregister);
  }

  private void publish() throws Exception {
    String id = fresh("own");
    String content = "greeting=你好 & 100%\n";
    expect("publishConfig", true, configs.publishConfig(id, GROUP, content));
    until("the published config", content, () -> configs.getConfig(id, GROUP, LIMIT_SECONDS * 1000));
    expect("removeConfig", true, configs.removeConfig(id, GROUP));
    until("the removed config", null, () -> configs.getConfig(id, GROUP, LIMIT_SECONDS * 1000));
  }

  private void deregister() throws Exception {
    String service = fresh("own");
    naming.registerInstance(service, HOST, PORT);
    until("instances after registration", 1, () -> naming.getAllInstances(service, false).size());
    naming.deregisterInstance(service, HOST, PORT);
    until("instances after deregistration", 0, () -> naming.getAllInstances(service, false).size());
  }
}
