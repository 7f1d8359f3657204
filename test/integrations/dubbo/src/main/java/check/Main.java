package check;

import java.util.stream.Collectors;
import org.apache.dubbo.config.ApplicationConfig;
import org.apache.dubbo.config.ProtocolConfig;
import org.apache.dubbo.config.ReferenceConfig;
import org.apache.dubbo.config.RegistryConfig;
import org.apache.dubbo.config.ServiceConfig;
import org.apache.dubbo.config.bootstrap.DubboBootstrap;
import org.apache.dubbo.rpc.cluster.ClusterInvoker;

/**
 * Runs a provider (arguments: REGISTRY PORT) or a consumer (argument: REGISTRY). The consumer calls the service every
 * 50 ms, and prints the sorted addresses of its known providers.
 */
public final class Main {
  public static void main(String[] args) throws InterruptedException {
    boolean provider = args.length > 1;
    ApplicationConfig app = new ApplicationConfig(provider ? "provider" : "consumer");
    app.setQosEnable(false);
    DubboBootstrap dubbo = DubboBootstrap.getInstance().application(app).registry(new RegistryConfig(args[0]));
    if (provider) {
      ServiceConfig<Greeter> service = new ServiceConfig<>();
      service.setInterface(Greeter.class);
      service.setRef(new Hello());
      dubbo.protocol(new ProtocolConfig("dubbo", Integer.parseInt(args[1]))).service(service).start();
      System.out.println("@ready");
      dubbo.await();
      return;
    }
    ReferenceConfig<Greeter> reference = new ReferenceConfig<>();
    reference.setInterface(Greeter.class);
    reference.setTimeout(10_000);
    dubbo.reference(reference).start();
    Greeter greeter = reference.get();
    while (true) {
      try {
        greeter.greet();
        System.out.println("@list " + ((ClusterInvoker<?>) reference.getInvoker()).getDirectory().getAllInvokers().stream()
            .map(i -> i.getUrl().getAddress()).sorted().collect(Collectors.joining(" ")));
      } catch (RuntimeException e) {
        System.out.println("@failed " + e);
      }
      Thread.sleep(50);
    }
  }

  public static final class Hello implements Greeter {
    @Override
    public String greet() {
      return "hello";
    }
  }
}
