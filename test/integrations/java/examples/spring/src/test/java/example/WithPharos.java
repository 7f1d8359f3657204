package example;

import java.net.URI;
import org.junit.jupiter.api.BeforeAll;
import org.springframework.test.context.TestPropertySource;

@TestPropertySource(properties = {"spring.cloud.nacos.username=", "spring.cloud.nacos.password="})
abstract class WithPharos {
  private static Process pharos;

  @BeforeAll
  static synchronized void startPharos() throws Exception {
    if (pharos != null) return;
    Process started = new ProcessBuilder("pharos", "dev", "--port=0", "--exit-with-parent", "--configs=src/test/configs")
        .redirectError(ProcessBuilder.Redirect.INHERIT).start();
    String url = started.inputReader().readLine();
    if (url == null) throw new IllegalStateException("pharos dev failed");
    System.setProperty("spring.cloud.nacos.server-addr", URI.create(url).getAuthority());
    pharos = started;
  }
}
