package check;

import static check.Driver.*;

import com.alibaba.nacos.api.NacosFactory;
import com.alibaba.nacos.api.naming.pojo.Instance;
import jakarta.servlet.http.HttpServletRequest;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.SpringBootConfiguration;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.cloud.client.ServiceInstance;
import org.springframework.cloud.client.discovery.DiscoveryClient;
import org.springframework.cloud.client.loadbalancer.LoadBalanced;
import org.springframework.cloud.context.config.annotation.RefreshScope;
import org.springframework.context.annotation.Bean;
import org.springframework.http.HttpMethod;
import org.springframework.stereotype.Component;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.client.RestTemplate;

/** Runs two instances of a Spring Cloud Alibaba application. The first calls both through the load balancer. */
@SpringBootConfiguration(proxyBeanMethods = false)
@EnableAutoConfiguration
public class SpringCloud {
  public static void main(String[] args) {
    drive(SpringCloud::start);
  }

  private static void start() throws Exception {
    sayVersions("spring-cloud-starter-alibaba-nacos-discovery");
    say("listening", GROUP, NAME + ".properties", "check.number=%d");
    say("watching", GROUP, PEER);
    var first = SpringApplication.run(SpringCloud.class, "--server.port=" + PORT);
    // The second instance only serves calls, so it does not need config refresh.
    SpringApplication.run(SpringCloud.class, "--server.port=" + (PORT + 1), "--spring.cloud.nacos.config.refresh-enabled=false");
    say("registered", GROUP, NAME);
    var discovery = first.getBean(DiscoveryClient.class);
    var consumer = first.getBean(RestTemplate.class);
    poll("instances", () -> ports(discovery.getInstances(PEER), ServiceInstance::getPort));
    poll("config", first.getBean(Refreshed.class)::number);

    check("service list", () -> until("both are listed", true, () -> discovery.getServices().containsAll(List.of(NAME, PEER))));
    check("load-balanced calls", () -> until("who answers", Set.of(PORT, PORT + 1), () -> Set.copyOf(calls(consumer))));
    var operator = NacosFactory.createMaintainService(settings());
    check("weights", () -> {
      for (int heavy : List.of(PORT, PORT + 1)) {
        for (ServiceInstance provider : discovery.getInstances(NAME)) {
          Instance instance = new Instance();
          instance.setIp(provider.getHost());
          instance.setPort(provider.getPort());
          instance.setWeight(provider.getPort() == heavy ? 9 : 1);
          operator.updateInstance(NAME, instance);
        }
        until("at 9:1, " + heavy + " gets 80 to 99 of 100 calls", true, () -> {
          int share = Collections.frequency(calls(consumer), heavy);
          return share >= 80 && share < 100;
        });
      }
    });
    var providers = NacosFactory.createNamingService(settings());
    check("a split of 10 %", () -> {
      String service = fresh("split");
      Instance old = provider(1, 1), canary = provider(1, 2);
      providers.batchRegisterInstance(service, GROUP, List.of(old, canary));
      until("the split is taken", 200, () -> split(service));
      getsATenth(service, 2, discovery, consumer);
      providers.batchRegisterInstance(service, GROUP, List.of(old));
      until("the new version has stopped", 1, () -> discovery.getInstances(service).size());
      providers.batchRegisterInstance(service, GROUP, List.of(old, canary, provider(2, 2)));
      getsATenth(service, 3, discovery, consumer);
    });
  }

  /** Returns an instance that points to the first or second application. Version 2 is registered as disabled. */
  private static Instance provider(int host, int version) {
    Instance instance = new Instance();
    instance.setIp("127.0.0." + host);
    instance.setPort(PORT + version - 1);
    instance.setEnabled(version == 1);
    instance.addMetadata("version", String.valueOf(version));
    return instance;
  }

  /** Routes 10% of the calls to version 2, and returns the HTTP status. */
  private static int split(String service) throws Exception {
    String base = "http://" + livingNode() + "/nacos";
    var http = new RestTemplate();
    Object token = http.postForObject(base + "/v1/auth/users/login?username={u}&password={p}", null, Map.class, USERNAME, PASSWORD).get("accessToken");
    String target = base + "/v3/admin/governance/split?serviceName={s}&instances={i}&share=10&accessToken={t}";
    return http.exchange(target, HttpMethod.PUT, null, String.class, service, "version=2", token).getStatusCode().value();
  }

  private static void getsATenth(String service, int instances, DiscoveryClient discovery, RestTemplate consumer) throws Exception {
    until("instances of " + service, instances, () -> discovery.getInstances(service).size());
    boolean first = service.endsWith("-1"); // later rounds only confirm that the rollout still applies
    int calls = first ? 5000 : 500, margin = first ? 100 : 32; // 4.7 standard deviations
    long got = Stream.generate(() -> consumer.getForObject("http://" + service + "/port", Integer.class)).limit(calls).filter(port -> port == PORT + 1).count();
    System.err.println(service + ": version 2 got " + got + " of " + calls + " calls");
    expect(got + " of " + calls + " calls are about a tenth", true, Math.abs(got - calls / 10) <= margin);
  }

  /** Makes 100 calls, and returns the port that served each call. */
  private static List<Integer> calls(RestTemplate consumer) {
    return Stream.generate(() -> consumer.getForObject("http://" + NAME + "/port", Integer.class)).limit(100).toList();
  }

  @Bean
  @LoadBalanced
  RestTemplate consumer() {
    return new RestTemplate();
  }

  @RestController
  static class Provider {
    @GetMapping("/port")
    int port(HttpServletRequest request) {
      return request.getLocalPort();
    }
  }

  @Component
  @RefreshScope
  static class Refreshed {
    @Value("${check.number:0}")
    private String number;

    public String number() {
      return number;
    }
  }
}
