package check;

import static check.Driver.*;

import com.alibaba.nacos.api.ai.AiFactory;
import com.alibaba.nacos.api.ai.AiService;
import com.alibaba.nacos.api.ai.listener.AbstractNacosMcpServerListener;
import com.alibaba.nacos.api.ai.listener.NacosMcpServerEvent;
import com.alibaba.nacos.api.ai.model.mcp.McpEndpointInfo;
import com.alibaba.nacos.api.ai.model.mcp.McpServerBasicInfo;
import com.alibaba.nacos.api.ai.model.mcp.McpServerRemoteServiceConfig;
import com.alibaba.nacos.api.ai.model.mcp.registry.ServerVersionDetail;
import java.util.Properties;
import java.util.concurrent.atomic.AtomicReference;

/** Drives the AiService of nacos-client 3.x. The first endpoint is registered only once, so the SDK must restore it after a fault. */
public final class McpClient {
  private static final String VERSION = "1.0.0";

  private final AiService ai = AiFactory.createAiService(settings());

  public static void main(String[] args) {
    drive(McpClient::new);
  }

  private McpClient() throws Exception {
    say("version", version("nacos-client"));
    release(NAME, VERSION);
    ai.registerMcpServerEndpoint(NAME, HOST, PORT, VERSION);
    say("registered", "mcp-endpoints", NAME + "::" + VERSION);
    check("release MCP versions", this::versions);
    check("subscribe to endpoints", this::endpoints);
    check("anonymous client denied", this::anonymous);
    check("A2A rejected", this::agents);
  }

  private String release(String name, String version) throws Exception {
    var server = new McpServerBasicInfo();
    server.setName(name);
    server.setProtocol("mcp-sse");
    server.setVersionDetail(new ServerVersionDetail());
    server.getVersionDetail().setVersion(version);
    server.setRemoteServerConfig(new McpServerRemoteServiceConfig());
    server.getRemoteServerConfig().setExportPath("/sse");
    return ai.releaseMcpServer(server, null);
  }

  private void versions() throws Exception {
    String name = fresh("versions");
    expect("ID of the second version", release(name, VERSION), release(name, "2.0.0"));
    expect("default version", "2.0.0", ai.getMcpServer(name).getVersionDetail().getVersion());
    expect("version count", 2, ai.getMcpServer(name, VERSION).getAllVersions().size());
    refused("an unknown version", "not found", () -> ai.getMcpServer(name, "3.0.0"));
  }

  private void endpoints() throws Exception {
    String name = fresh("endpoints");
    var seen = new AtomicReference<String>();
    ai.subscribeMcpServer(name, new AbstractNacosMcpServerListener() {
      @Override
      public void onEvent(NacosMcpServerEvent event) {
        seen.set(ports(event.getMcpServerDetailInfo().getBackendEndpoints(), McpEndpointInfo::getPort));
      }
    });
    release(name, VERSION);
    release(name, "2.0.0");
    ai.registerMcpServerEndpoint(name, HOST, PORT + 1, VERSION);
    until("endpoints after registration", "" + (PORT + 1), seen::get);
    AiService replica = AiFactory.createAiService(settings());
    try {
      replica.registerMcpServerEndpoint(name, HOST, PORT + 2, "2.0.0");
      until("endpoints after an upgrade", "" + (PORT + 2), seen::get);
    } finally {
      replica.shutdown();
    }
    until("endpoints of the unchanged first version", "" + (PORT + 1), seen::get);
    ai.deregisterMcpServerEndpoint(name, HOST, PORT + 1);
    until("endpoints after deregistration", "", seen::get);
  }

  private void anonymous() throws Exception {
    var settings = new Properties();
    settings.put("serverAddr", livingNode());
    AiService anonymous = AiFactory.createAiService(settings);
    try {
      refused("getMcpServer", "user not found", () -> anonymous.getMcpServer(NAME));
    } finally {
      anonymous.shutdown();
    }
  }

  /** This error comes from the SDK's ability check, so no request is sent and the connection stays usable. */
  private void agents() throws Exception {
    refused("getAgentCard", "not support agent registry", () -> ai.getAgentCard(NAME));
    refused("registerAgentEndpoint", "not support agent registry", () -> ai.registerAgentEndpoint(NAME, VERSION, HOST, PORT));
    expect("getMcpServer afterward", NAME, ai.getMcpServer(NAME).getName());
  }
}
