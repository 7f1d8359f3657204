package example;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.SpringBootTest;

@SpringBootTest(properties = "spring.config.import=nacos:french.properties")
class FrenchOrdersTest extends WithPharos {
  @Test
  void readsGreeting(@Autowired Orders.Home home) {
    assertThat(home.show()).contains("greeting=bonjour");
  }
}
