import com.alibaba.nacos.api.NacosFactory;
import com.alibaba.nacos.api.config.ConfigService;
import com.alibaba.nacos.api.naming.NamingService;
import java.util.Properties;
import java.util.Scanner;

/**
 * An application that logs in as nacos. Its arguments are the servers and the password. For each input line, it
 * publishes a config with a long-lived client, and registers an instance with a new client, which must log in.
 */
public class Scaffold {
    public static void main(String[] args) {
        Properties p = new Properties();
        p.setProperty("serverAddr", args[0]);
        p.setProperty("username", "nacos");
        p.setProperty("password", args[1]);
        p.setProperty("configRequestTimeout", "60000");
        p.setProperty("namingRequestTimeout", "60000");
        try {
            ConfigService configs = NacosFactory.createConfigService(p);
            for (Scanner in = new Scanner(System.in); in.hasNextLine(); ) {
                String name = in.nextLine();
                NamingService naming = NacosFactory.createNamingService(p);
                naming.registerInstance(name, "127.0.0.1", 8080);
                System.out.println("published " + configs.publishConfig(name, "DEFAULT_GROUP", name) + ", found " + naming.getAllInstances(name, false).size());
            }
        } catch (Exception e) {
            System.out.println(e);
        }
        System.exit(0);
    }
}
