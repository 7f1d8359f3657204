package check;

import static check.Driver.*;

import com.alibaba.nacos.api.NacosFactory;
import com.alibaba.nacos.api.exception.NacosException;
import com.alibaba.nacos.api.naming.NamingService;
import com.alibaba.nacos.api.naming.listener.NamingEvent;
import com.alibaba.nacos.api.naming.pojo.Instance;
import com.alibaba.nacos.client.naming.net.NamingProxy;
import com.alibaba.nacos.common.utils.JacksonUtils;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;

/** Makes the calls of nacos-sync, with its client version. It copies the peers to another group on the same server. */
public final class Sync {
  private static final String COPIES = "SYNCED";
  private static final Map<String, String> MARKS = Map.of("syncSource", "NACOS", "sourceClusterId", "a", "destClusterId", "b");

  private final NamingService source = NacosFactory.createNamingService(settings());
  private final NamingService destination = NacosFactory.createNamingService(settings());
  private final Set<Integer> copied = new HashSet<>();

  public static void main(String[] args) {
    drive(Sync::new);
  }

  private Sync() throws NacosException {
    say("version", "nacos-client", version("nacos-client"));
    source.subscribe(PEER, event -> copy(((NamingEvent) event).getInstances()));
    say("watching", GROUP, PEER);
    say("registered", COPIES, PEER);
    check("catalog of services", () -> until("groups with the service", Set.of(GROUP, COPIES), this::catalog));
    check("sync metadata", () -> until("the copies", ports(source.getAllInstances(PEER), Instance::getPort), () -> {
      List<Instance> copies = destination.getAllInstances(PEER, COPIES, false);
      copies.forEach(copy -> expect("metadata", MARKS, copy.getMetadata()));
      return ports(copies, Instance::getPort);
    }));
  }

  private synchronized void copy(List<Instance> instances) {
    Set<Integer> gone = new HashSet<>(copied);
    try {
      for (Instance instance : instances) {
        Instance copy = new Instance();
        copy.setIp(instance.getIp());
        copy.setPort(instance.getPort());
        copy.setClusterName(instance.getClusterName());
        copy.setMetadata(MARKS);
        destination.registerInstance(PEER, COPIES, copy);
        copied.add(copy.getPort());
        gone.remove(copy.getPort());
      }
      for (int port : gone) {
        destination.deregisterInstance(PEER, COPIES, HOST, port);
        copied.remove(port);
      }
      say("instances", ports(instances, Instance::getPort));
    } catch (NacosException e) {
      e.printStackTrace();
    }
  }

  /** The client has no method for the catalog, so nacos-sync accesses the client's private proxy by reflection. */
  private Set<String> catalog() throws Exception {
    var field = source.getClass().getDeclaredField("serverProxy");
    field.setAccessible(true);
    NamingProxy proxy = (NamingProxy) field.get(source);
    Set<String> groups = new HashSet<>();
    for (int page = 1; ; page++) {
      var query = new HashMap<>(Map.of("pageNo", String.valueOf(page), "pageSize", "100"));
      var services = JacksonUtils.toObj(proxy.reqApi("/nacos/v1/ns/catalog/services", query, "GET")).get("serviceList");
      for (var service : services) {
        if (service.get("name").asText().equals(PEER)) {
          groups.add(service.get("groupName").asText());
        }
      }
      if (services.size() < 100) {
        return groups;
      }
    }
  }
}
