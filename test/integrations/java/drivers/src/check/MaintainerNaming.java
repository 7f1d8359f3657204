package check;

import static check.Driver.*;
import static check.Maintainer.PUBLIC;
import static check.Maintainer.each;

import com.alibaba.nacos.api.NacosFactory;
import com.alibaba.nacos.api.exception.NacosException;
import com.alibaba.nacos.api.naming.NamingService;
import com.alibaba.nacos.api.naming.pojo.Instance;
import com.alibaba.nacos.api.naming.pojo.Service;
import com.alibaba.nacos.api.naming.pojo.healthcheck.AbstractHealthChecker;
import com.alibaba.nacos.api.naming.pojo.maintainer.ClusterInfo;
import com.alibaba.nacos.maintainer.client.naming.NamingMaintainerFactory;
import com.alibaba.nacos.maintainer.client.naming.NamingMaintainerService;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.Callable;

/**
 * Checks the naming methods of the maintainer SDK. It omits listSelectorTypes, getHealthCheckers and getClientList,
 * which expect a response without the envelope that Nacos sends.
 */
final class MaintainerNaming {
  private final NamingMaintainerService admin;

  MaintainerNaming() throws NacosException {
    admin = NamingMaintainerFactory.createNamingMaintainerService(settings());
  }

  private Service create(String name) throws NacosException {
    Service service = new Service();
    service.setName(name);
    expect("createService", "ok", admin.createService(service));
    return service;
  }

  void services() throws Exception {
    String name = fresh("service");
    Service service = create(name);
    service.setProtectThreshold(0.5f);
    service.setMetadata(Map.of("team", "shop"));
    expect("updateService", "ok", admin.updateService(service));
    expect("its metadata", service.getMetadata(), admin.getServiceDetail(service).getMetadata());
    expect("its threshold", 0.5f, admin.getServiceDetail(service).getProtectThreshold());
    expect("listServices", List.of(name), each(admin.listServices(PUBLIC, GROUP, name, false, 1, 10).getPageItems(), s -> s.getName()));
    expect("listServices without empty ones", 0, admin.listServices(PUBLIC, GROUP, name, true, 1, 10).getTotalCount());
    expect("listServicesWithDetail", List.of(name),
        each(admin.listServicesWithDetail(PUBLIC, GROUP, name, 1, 10).getPageItems(), s -> s.getServiceName()));
    expect("getMetrics", true, admin.getMetrics(false).getServiceCount() > 0);
    expect("setLogLevel", "ok", admin.setLogLevel("naming-main", "INFO"));
    expect("removeService", "ok", admin.removeService(service));
    expect("listServices after removal", 0, admin.listServices(PUBLIC, GROUP, name, false, 1, 10).getTotalCount());
  }

  void instances() throws Exception {
    Service service = create(fresh("instances"));
    // Health can be set manually only if the cluster has no health check.
    var cluster = new ClusterInfo();
    cluster.setClusterName("DEFAULT");
    cluster.setHealthChecker(new AbstractHealthChecker.None());
    cluster.setMetadata(Map.of());
    expect("updateCluster", "ok", admin.updateCluster(service, cluster));
    Instance instance = new Instance();
    instance.setIp(HOST);
    instance.setPort(PORT);
    instance.setEphemeral(false);
    expect("registerInstance", "ok", admin.registerInstance(service, instance));
    until("listInstances", List.of(PORT), () -> each(admin.listInstances(service, "", true), Instance::getPort));
    expect("the health checker", "NONE", admin.getServiceDetail(service).getClusterMap().get("DEFAULT").getHealthChecker().getType());

    Callable<Instance> stored = () -> admin.getInstanceDetail(service, instance);
    instance.setWeight(2);
    expect("updateInstance", "ok", admin.updateInstance(service, instance));
    until("the weight", 2.0, () -> stored.call().getWeight());
    instance.setWeight(3);
    expect("partialUpdateInstance", "ok", admin.partialUpdateInstance(service, instance));
    until("the weight", 3.0, () -> stored.call().getWeight());
    var zone = Map.of("zone", "a");
    expect("batchUpdateInstanceMetadata", 1, admin.batchUpdateInstanceMetadata(service, List.of(instance), zone).getUpdated().size());
    until("the metadata", zone, () -> stored.call().getMetadata());
    expect("batchDeleteInstanceMetadata", 1, admin.batchDeleteInstanceMetadata(service, List.of(instance), zone).getUpdated().size());
    until("the metadata", Map.of(), () -> stored.call().getMetadata());
    instance.setHealthy(false);
    expect("updateInstanceHealthStatus", "ok", admin.updateInstanceHealthStatus(service, instance));
    until("the health", false, () -> stored.call().isHealthy());
    expect("deregisterInstance", "ok", admin.deregisterInstance(service, instance));
    until("instances after deregistration", 0,
        () -> admin.listServices(PUBLIC, GROUP, service.getName(), false, 1, 10).getPageItems().get(0).getIpCount());
  }

  /** A node reports only its own connections, so the client and the maintainer connect to the same node. */
  void clients() throws Exception {
    Properties one = settings();
    one.setProperty("serverAddr", livingNode());
    var node = NamingMaintainerFactory.createNamingMaintainerService(one);
    NamingService client = NacosFactory.createNamingService(one);
    String name = fresh("client");
    client.registerInstance(name, HOST, PORT);
    client.subscribe(name, event -> {});
    Callable<String> publisher = () -> node.getPublishedClientList(PUBLIC, GROUP, name, HOST, PORT).get(0).getClientId();
    String id = publisher.call();
    var detail = node.getClientDetail(id);
    expect("getClientDetail", "connection", detail.getClientType());
    expect("getPublishedServiceList", List.of(name), each(node.getPublishedServiceList(id), s -> s.getServiceName()));
    expect("getSubscribeServiceList", List.of(name), each(node.getSubscribeServiceList(id), s -> s.getServiceName()));
    var subscribers = node.getSubscribers(name).getPageItems();
    expect("getSubscribers", 1, subscribers.size());
    var subscriber = subscribers.get(0);
    expect("getSubscribeClientList", List.of(id),
        each(node.getSubscribeClientList(PUBLIC, GROUP, name, subscriber.getIp(), subscriber.getPort()), c -> c.getClientId()));
    expect("getCurrentClients", "naming", node.getCurrentClients().get(id).getMetaInfo().getLabels().get("module"));
    node.reloadSingleClient(id, "");
    until("the connection is the same after reloadSingleClient", false, () -> publisher.call().equals(id));
    client.shutDown();
  }
}
