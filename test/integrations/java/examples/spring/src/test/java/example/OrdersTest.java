package example;

import static org.assertj.core.api.Assertions.assertThat;

import java.net.URI;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.SpringBootTest;

@SpringBootTest(properties = {"spring.cloud.nacos.username=", "spring.cloud.nacos.password="})
class OrdersTest {
  @BeforeAll
  static void startPharos() throws Exception {
    Process pharos = new ProcessBuilder("pharos", "dev", "--port=0", "--configs=src/test/configs")
        .redirectError(ProcessBuilder.Redirect.INHERIT).start();
    Runtime.getRuntime().addShutdownHook(new Thread(pharos::destroy));
    URI url = URI.create(pharos.inputReader().readLine());
    System.setProperty("spring.cloud.nacos.server-addr", url.getAuthority());
  }

  @Test
  void readsGreeting(@Autowired Orders.Home home) {
    assertThat(home.show()).contains("greeting=hello");
  }
}
