import java.net.InetAddress;
import javax.naming.directory.InitialDirContext;

/** Resolves services with the system's resolver and with that of JNDI. */
public class Lookup {
  public static void main(String[] args) throws Exception {
    System.out.println(InetAddress.getByName("pay-service.default-group.prod.nacos").getHostAddress()
        + " " + InetAddress.getAllByName("large.nacos").length
        + " " + new InitialDirContext().getAttributes("dns:/_http._tcp.named.nacos", new String[] {"SRV"}).get("SRV").get());
  }
}
