import com.alibaba.nacos.api.NacosFactory;
import com.alibaba.nacos.api.config.ConfigService;
import com.alibaba.nacos.api.exception.NacosException;
import com.alibaba.nacos.api.naming.NamingService;
import java.util.Properties;

/** An application with client credentials. Its arguments are the server, the issuer and the secret. */
public class Orders {
    public static void main(String[] args) throws Exception {
        ConfigService configs = NacosFactory.createConfigService(as("orders", "shop", args));
        System.out.println("read " + configs.getConfig("shop.txt", "DEFAULT_GROUP", 60_000));
        System.out.println("published " + configs.publishConfig("orders.txt", "DEFAULT_GROUP", "of orders"));
        NamingService naming = NacosFactory.createNamingService(as("orders", "shop", args));
        naming.registerInstance("orders", "127.0.0.1", 8080);
        System.out.println("found " + naming.getAllInstances("orders", false).size());
        refused("elsewhere", as("orders", "bank", args));
        refused("another audience", as("wiki", "shop", args));
        System.exit(0);
    }

    static Properties as(String client, String namespace, String[] args) {
        Properties p = new Properties();
        p.setProperty("serverAddr", args[0]);
        p.setProperty("namespace", namespace);
        p.setProperty("nacos.client.auth.oidc.issuer-uri", args[1]);
        p.setProperty("nacos.client.auth.oidc.client-id", client);
        p.setProperty("nacos.client.auth.oidc.client-secret", args[2]);
        return p;
    }

    static void refused(String what, Properties p) {
        try {
            System.out.println(what + " " + NacosFactory.createConfigService(p).getConfig("shop.txt", "DEFAULT_GROUP", 60_000));
        } catch (NacosException e) {
            System.out.println(what + " " + e.getErrCode());
        }
    }
}
