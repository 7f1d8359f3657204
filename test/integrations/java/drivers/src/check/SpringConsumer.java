package check;

import static check.Driver.*;

import java.util.concurrent.atomic.AtomicLong;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.SpringBootConfiguration;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.cloud.client.loadbalancer.LoadBalanced;
import org.springframework.context.annotation.Bean;
import org.springframework.web.client.RestTemplate;

/**
 * A Spring Cloud Alibaba consumer with default discovery and load balancer settings. It calls each
 * service in SERVICES continuously, without retries, and prints "@ SERVICE SUCCEEDED FAILED".
 */
@SpringBootConfiguration(proxyBeanMethods = false)
@EnableAutoConfiguration
public class SpringConsumer {
  private static final int THREADS_PER_SERVICE = 2;

  public static void main(String[] args) {
    drive(SpringConsumer::start);
  }

  private static void start() {
    var consumer = SpringApplication.run(SpringConsumer.class,
        "--spring.config.name=none", // the shared application.properties selects another load balancer
        "--spring.application.name=" + NAME,
        "--server.port=" + PORT,
        "--spring.cloud.nacos.config.enabled=false",
        "--spring.cloud.nacos.server-addr=" + ADDR,
        "--spring.cloud.nacos.username=" + USERNAME,
        "--spring.cloud.nacos.password=" + PASSWORD).getBean(RestTemplate.class);
    for (String service : System.getenv("SERVICES").split(",")) {
      AtomicLong succeeded = new AtomicLong(), failed = new AtomicLong();
      for (int i = 0; i < THREADS_PER_SERVICE; i++) {
        new Thread(() -> callForever(consumer, service, succeeded, failed)).start();
      }
      poll(service, () -> succeeded + " " + failed);
    }
  }

  private static void callForever(RestTemplate consumer, String service, AtomicLong succeeded, AtomicLong failed) {
    while (true) {
      try {
        consumer.getForObject("http://" + service + "/", String.class);
        succeeded.incrementAndGet();
      } catch (RuntimeException e) {
        if (failed.getAndIncrement() == 0) {
          System.err.println("first failed call to " + service + ": " + e);
        }
      }
    }
  }

  @Bean
  @LoadBalanced
  RestTemplate consumer() {
    return new RestTemplate();
  }
}
