package check;

import static check.Driver.*;

import com.alibaba.cloud.nacos.NacosConfigManager;
import com.alibaba.nacos.api.config.listener.AbstractListener;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.SpringBootConfiguration;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.context.properties.ConfigurationProperties;
import org.springframework.boot.context.properties.EnableConfigurationProperties;

/**
 * One instance of a Spring Cloud Alibaba application at the address IP, with Actuator on PORT + 1. It has only
 * Spring's own health indicators, which fail if pool.size is not a number. It prints "@ config VALUE" for each
 * value that it binds, and "@ content TEXT" for each change that the SDK receives.
 */
@SpringBootConfiguration(proxyBeanMethods = false)
@EnableAutoConfiguration
@EnableConfigurationProperties(ActuatorBinding.Pool.class)
public class ActuatorBinding {
  @ConfigurationProperties("pool")
  public static class Pool {
    public void setSize(int size) {
      say("config", String.valueOf(size));
    }
  }

  public static void main(String[] args) {
    String ip = System.getenv("IP");
    System.setProperty("com.alibaba.nacos.client.local.ip", ip); // as if the instance had its own host
    drive(() -> {
      var context = SpringApplication.run(ActuatorBinding.class,
          "--spring.cloud.nacos.discovery.ip=" + ip,
          "--server.address=" + ip,
          "--server.port=" + PORT,
          "--management.server.address=" + ip,
          "--management.server.port=" + (PORT + 1));
      sayVersions("spring-cloud-starter-alibaba-nacos-config");
      // The SDK calls this listener after Spring's listener.
      context.getBean(NacosConfigManager.class).getConfigService().addListener(NAME + ".properties", GROUP, new AbstractListener() {
        @Override
        public void receiveConfigInfo(String content) {
          say("content", content.replace("\n", "\\n"));
        }
      });
    });
  }
}
