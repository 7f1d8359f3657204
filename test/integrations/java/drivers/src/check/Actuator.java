package check;

import static check.Driver.*;

import org.springframework.boot.SpringApplication;
import org.springframework.boot.SpringBootConfiguration;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.health.contributor.Health;
import org.springframework.boot.health.contributor.HealthIndicator;
import org.springframework.cloud.context.environment.EnvironmentChangeEvent;
import org.springframework.context.annotation.Bean;
import org.springframework.context.event.EventListener;
import org.springframework.core.env.Environment;

/**
 * One instance of a Spring Cloud Alibaba application at the address IP, with Actuator on PORT + 1. It prints
 * "@ config VALUE" for each value of check.mode that it receives. The value "unhealthy" fails its health
 * endpoint, "crash" halts the JVM, and "unstartable" fails only the next startup.
 */
@SpringBootConfiguration(proxyBeanMethods = false)
@EnableAutoConfiguration
public class Actuator {
  private final Environment environment;

  Actuator(Environment environment) {
    this.environment = environment;
    apply();
    if (mode().equals("unstartable")) {
      throw new IllegalStateException("invalid check.mode");
    }
  }

  public static void main(String[] args) {
    String ip = System.getenv("IP");
    System.setProperty("com.alibaba.nacos.client.local.ip", ip); // as if the instance had its own host
    drive(() -> SpringApplication.run(Actuator.class,
        "--spring.cloud.nacos.discovery.ip=" + ip,
        "--server.address=" + ip,
        "--server.port=" + PORT,
        "--management.server.address=" + ip,
        "--management.server.port=" + (PORT + 1)));
  }

  private String mode() {
    return environment.getRequiredProperty("check.mode");
  }

  @EventListener(EnvironmentChangeEvent.class)
  void apply() {
    say("config", mode());
    if (mode().equals("crash")) {
      Runtime.getRuntime().halt(1);
    }
  }

  @Bean
  HealthIndicator modeHealth() {
    return () -> (mode().equals("unhealthy") ? Health.down() : Health.up()).build();
  }
}
