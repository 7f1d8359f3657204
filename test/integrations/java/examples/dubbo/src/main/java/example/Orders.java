package example;

import org.apache.dubbo.config.ApplicationConfig;
import org.apache.dubbo.config.ProtocolConfig;
import org.apache.dubbo.config.ReferenceConfig;
import org.apache.dubbo.config.RegistryConfig;
import org.apache.dubbo.config.ServiceConfig;
import org.apache.dubbo.config.bootstrap.DubboBootstrap;

public class Orders implements Greeter {
  public String greet(String name) {
    return "hello, " + name;
  }

  public static void main(String[] args) {
    var registry = new RegistryConfig("nacos://" + System.getenv("NACOS_ADDR").replaceFirst(",", "?backup="));
    registry.setUsername("orders");
    registry.setPassword(System.getenv("NACOS_PASSWORD"));
    var application = new ApplicationConfig("orders");
    application.setRegisterMode("instance");
    application.setQosEnable(false);

    var provider = new ServiceConfig<Greeter>();
    provider.setInterface(Greeter.class);
    provider.setRef(new Orders());
    var dubbo = DubboBootstrap.getInstance().application(application).registry(registry)
        .protocol(new ProtocolConfig("dubbo", 20880)).service(provider).start();

    var consumer = new ReferenceConfig<Greeter>();
    consumer.setInterface(Greeter.class);
    consumer.setScope("remote"); // through the registry, although the provider is in this process
    consumer.setTimeout(30_000);
    System.out.println(consumer.get().greet("world"));
    dubbo.await();
  }
}
