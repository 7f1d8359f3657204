package check;

import static check.Driver.*;
import static check.Rules.obeys;

import com.sun.net.httpserver.HttpServer;
import java.net.HttpURLConnection;
import java.net.InetSocketAddress;
import java.net.URI;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;

/** Checks that Spring Cloud Gateway applies the routes from the rule editor. */
@EnableAutoConfiguration
public class GatewayRules {
  private static final Rules ROUTES = new Rules(GROUP, NAME + ".yaml");

  public static void main(String[] args) {
    drive(() -> {
      sayVersions("spring-cloud-gateway-server-webflux");
      HttpServer backend = HttpServer.create(new InetSocketAddress(HOST, PORT + 1), 0);
      backend.createContext("/orders", exchange -> exchange.sendResponseHeaders(204, -1));
      backend.start();
      SpringApplication.run(GatewayRules.class, "--server.port=" + PORT, "--spring.config.import=optional:nacos:" + ROUTES.dataId(),
          "--spring.cloud.nacos.server-addr=" + ADDR, "--spring.cloud.nacos.username=" + USERNAME, "--spring.cloud.nacos.password=" + PASSWORD);
      check("add and remove a route", () -> {
        route("first");
        until("the first route, while the client may be reconnecting", 204, () -> status("first"));
        expect("without a route", 404, status("shop"));
        route("shop");
        obeys("route", 204, () -> status("shop"));
        ROUTES.publish("[]");
        obeys("removed route", 404, () -> status("shop"));
      });
    });
  }

  private static void route(String prefix) throws Exception {
    ROUTES.call("POST", "&kind=gateway-webflux",
        "[{'id':'orders','uri':'http://%s:%d','predicates':['Path=/%s/**'],'filters':[{'name':'StripPrefix','args':{'parts':1}}]}]".formatted(HOST, PORT + 1, prefix));
  }

  private static int status(String prefix) throws Exception {
    return ((HttpURLConnection) URI.create("http://%s:%d/%s/orders".formatted(HOST, PORT, prefix)).toURL().openConnection()).getResponseCode();
  }
}
