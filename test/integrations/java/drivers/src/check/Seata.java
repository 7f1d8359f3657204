package check;

import static check.Driver.*;

import java.net.InetSocketAddress;
import java.net.URI;
import java.net.URLEncoder;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.util.List;
import org.apache.seata.config.ConfigurationFactory;
import org.apache.seata.discovery.registry.RegistryFactory;
import org.apache.seata.discovery.registry.RegistryService;

/** Drives Seata's registry and configuration modules as its coordinator and clients do, using registry.conf. */
public final class Seata {
  public static void main(String[] args) {
    drive(() -> {
      sayVersions("seata-all");
      // A transaction group maps to a cluster. The peers are in "DEFAULT"; Seata registers in "default".
      importConfig("service.vgroupMapping.peers", "DEFAULT");
      var registry = RegistryFactory.getInstance();
      registry.register(new InetSocketAddress(HOST, PORT));
      say("registered", GROUP, "seata-server");
      // Seata's first lookup reads before it subscribes, so it would miss a change between the two steps.
      until("peers at the start", List.of(), () -> lookup("peers"));
      say("watching", GROUP, "seata-server");
      poll("instances", () -> ports(lookup("peers"), InetSocketAddress::getPort));
      String key = "client.rm.lock.retryTimes";
      ConfigurationFactory.getInstance().addConfigListener(key, event -> say("config", event.getNewValue()));
      say("listening", "SEATA_GROUP", key);
      check("transaction group", () -> {
        importConfig("service.vgroupMapping." + fresh("group"), "default");
        until("its coordinators", List.of(new InetSocketAddress(HOST, PORT)), () -> lookup(fresh("group")));
      });
    });
  }

  private static List<InetSocketAddress> lookup(String group) throws Exception {
    RegistryService<?> registry = RegistryFactory.getInstance();
    return registry.lookup(group);
  }

  /** Sends the request of nacos-config.sh: a JSON content type, no body, and the password in the query. */
  private static void importConfig(String key, String value) throws Exception {
    URI uri = URI.create("http://%s/nacos/v1/cs/configs?dataId=%s&group=SEATA_GROUP&content=%s&tenant=&username=%s&password=%s"
        .formatted(livingNode(), key, value, USERNAME, URLEncoder.encode(PASSWORD, StandardCharsets.UTF_8)));
    HttpRequest request = HttpRequest.newBuilder(uri).version(HttpClient.Version.HTTP_1_1)
        .header("content-type", "application/json;charset=UTF-8").POST(HttpRequest.BodyPublishers.noBody()).build();
    expect("nacos-config.sh", "true", HttpClient.newHttpClient().send(request, HttpResponse.BodyHandlers.ofString()).body());
  }
}
