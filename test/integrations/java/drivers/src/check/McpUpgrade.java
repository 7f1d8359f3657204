package check;

import static check.Driver.*;

import com.alibaba.nacos.api.ai.AiService;
import com.alibaba.nacos.api.ai.listener.AbstractNacosMcpServerListener;
import com.alibaba.nacos.api.ai.listener.NacosMcpServerEvent;
import com.alibaba.nacos.api.ai.model.mcp.McpEndpointInfo;
import com.alibaba.nacos.api.naming.NamingMaintainFactory;
import com.alibaba.nacos.api.naming.pojo.Instance;
import java.lang.ProcessBuilder.Redirect;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Scanner;

/**
 * Takes a real MCP server from 1.0.0 to 2.0.0 and back. A Java and a Python subscriber name no version, and keep calling
 * the address that their listener last received. An empty list or a dead address fails the check.
 */
final class McpUpgrade extends AbstractNacosMcpServerListener {
  private static final int OLD = PORT + 2, NEW = PORT + 3;

  private final String name = fresh("upgrade");
  private final List<Process> processes = new ArrayList<>();
  private volatile List<McpEndpointInfo> endpoints = List.of();
  private volatile String pythonResult;
  private Process python;

  @Override
  public void onEvent(NacosMcpServerEvent event) {
    endpoints = event.getMcpServerDetailInfo().getBackendEndpoints();
  }

  void run(AiService ai) throws Exception {
    try {
      Process first = startServer(OLD, "1.0.0");
      until("endpoints", 1, () -> ai.getMcpServer(name).getBackendEndpoints().size());
      ai.subscribeMcpServer(name, this);
      python = start(McpWrapper.python(name, "mcp_subscriber.py").redirectOutput(Redirect.PIPE));
      new Thread(() -> new Scanner(python.getInputStream()).useDelimiter("\n").forEachRemaining(line -> pythonResult = line)).start();
      until("first event", 1, () -> endpoints.size());
      callUntilBothReach(OLD);

      Process second = startServer(NEW, "2.0.0");
      callUntilBothReach(NEW);
      first.destroyForcibly().waitFor();
      until("endpoints of 1.0.0", 0, () -> ai.getMcpServer(name, "1.0.0").getBackendEndpoints().size());
      callUntilBothReach(NEW);

      startServer(OLD, "1.0.0");
      until("endpoints of 1.0.0", 1, () -> ai.getMcpServer(name, "1.0.0").getBackendEndpoints().size());
      disableNewVersion();
      callUntilBothReach(OLD);
      second.destroyForcibly().waitFor();
      callUntilBothReach(OLD);
    } finally {
      processes.forEach(Process::destroyForcibly);
      ai.unsubscribeMcpServer(name, this);
    }
  }

  private Process startServer(int port, String version) throws Exception {
    return start(McpWrapper.python(name, "mcp_weather.py", "" + port, version));
  }

  private Process start(ProcessBuilder command) throws Exception {
    Process process = command.start();
    processes.add(process);
    return process;
  }

  /** Subscribers poll, so an instance must be taken out of traffic before it stops. */
  private void disableNewVersion() throws Exception {
    var instance = new Instance();
    instance.setIp(HOST);
    instance.setPort(NEW);
    instance.setClusterName("DEFAULT");
    instance.setEnabled(false);
    var operator = NamingMaintainFactory.createMaintainService(settings());
    try {
      operator.updateInstance(name + "::2.0.0", instance);
    } finally {
      operator.shutDown();
    }
  }

  private void callUntilBothReach(int port) throws Exception {
    Instant limit = Instant.now().plusSeconds(LIMIT_SECONDS);
    pythonResult = null;
    while (true) {
      McpEndpointInfo endpoint = endpoints.get(0);
      McpWrapper.expectForecast(endpoint);
      expect("the Python subscriber is running", true, python.isAlive());
      if (endpoint.getPort() == port && (McpWrapper.FORECAST + port).equals(pythonResult)) {
        return;
      }
      if (Instant.now().isAfter(limit)) {
        throw new AssertionError("want port " + port + ", but Java calls " + endpoint.getPort() + " and Python got: " + pythonResult);
      }
      Thread.sleep(200);
    }
  }
}
