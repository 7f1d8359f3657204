package sdkcheck;

import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;

/** Tests a server through nacos-client 2.5, which uses gRPC. Report defines the output format. */
public final class Second {
    private static final long TOLD_MS = Wait.within(3_000); // after a notification, the SDK requests the changed keys and then the content
    private static final long RECONNECT_MS = Wait.within(20_000); // time for the SDK to detect that the server is back

    private Second() {
    }

    public static void main(String[] args) throws Exception {
        System.setProperty("user.home", Path.of(System.getenv("SDK_WORK"), args[0] + ProcessHandle.current().pid()).toString());
        System.setProperty("JM.LOG.PATH", Path.of(System.getenv("SDK_WORK"), "log").toString());
        System.setProperty("com.alibaba.nacos.client.local.ip", Naming.ADDRESS); // the address that beta releases are matched against
        for (String name : new String[] {"timeout", "server.check.timeout", "health.timeout", "channel.capability.negotiation.timeout"}) {
            System.setProperty("nacos.remote.client.grpc." + name, Long.toString(Wait.within(5_000)));
        }
        System.setOut(new PrintStream(System.out, true, StandardCharsets.UTF_8));
        Report report = new Report();
        switch (args[0]) {
            case "provider":
                Naming.provide(args[1], Integer.parseInt(args[2]));
                while (System.in.read() >= 0) { // until the parent process exits
                    continue;
                }
                break;
            case "naming":
                new Connected(report).run();
                break;
            case "config":
                new Config(report, TOLD_MS).run();
                break;
            case "large":
                new Config(report, TOLD_MS).runLarge();
                break;
            case "auth":
                new Auth(report, true).run();
                break;
            case "cluster":
                new Cluster(report, RECONNECT_MS).run();
                break;
            case "restart":
                new Restart(report, Second.class).run();
                break;
            case "limited":
                new Limited().run(report);
                break;
            default:
                System.err.println("unknown suite " + args[0]);
                System.exit(2);
        }
        System.exit(report.failed() ? 1 : 0); // the SDK's threads would keep the process alive
    }
}
