package check;

import static check.Driver.*;

import com.alibaba.nacos.api.ai.AiFactory;
import com.alibaba.nacos.api.ai.AiService;
import com.alibaba.nacos.api.ai.model.mcp.McpEndpointInfo;
import com.alibaba.nacos.api.ai.model.mcp.McpTool;
import com.alibaba.nacos.common.utils.JacksonUtils;
import java.io.File;
import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.List;

/**
 * Starts real MCP servers that register through nacos-mcp-wrapper-python, and finds them with AiService. The first
 * server runs through the fault. Each round of checks starts a replica and kills it.
 */
public final class McpWrapper {
  static final String FORECAST = "Sunny in Hangzhou, from port ";
  private static final HttpClient HTTP = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();

  private final AiService ai = AiFactory.createAiService(settings());

  public static void main(String[] args) {
    drive(McpWrapper::new);
  }

  private McpWrapper() throws Exception {
    startServer(PORT);
    awaitEndpoints("" + PORT);
    say("registered", GROUP, NAME + "::1.0.0");
    check("found by Java AiService", this::found);
    check("tool call", this::callEndpoints);
    check("endpoint removed after kill -9", this::killReplica);
    check("subscribers follow an upgrade and a downgrade", () -> new McpUpgrade().run(ai));
  }

  private static Process startServer(int port) throws IOException {
    return python(NAME, "mcp_weather.py", "" + port).start();
  }

  /** Returns the command that runs a Python script for the named MCP server. */
  static ProcessBuilder python(String name, String... args) {
    var command = new ProcessBuilder("./run", "wrapper");
    command.command().addAll(List.of(args));
    command.environment().put("NAME", name);
    command.environment().put("OUT", System.getenv("OUT") + "/../../python");
    return command.directory(new File(System.getenv("PYTHON_DIR"))).redirectOutput(Redirect.INHERIT).redirectError(Redirect.INHERIT);
  }

  private void awaitEndpoints(String want) throws Exception {
    until("endpoints", want, () -> ports(ai.getMcpServer(NAME).getBackendEndpoints(), McpEndpointInfo::getPort));
  }

  private void found() throws Exception {
    awaitEndpoints("" + PORT);
    var server = ai.getMcpServer(NAME, "1.0.0");
    expect("protocol", "mcp-streamable", server.getProtocol());
    expect("tools", List.of("forecast"), server.getToolSpec().getTools().stream().map(McpTool::getName).toList());
  }

  private void callEndpoints() throws Exception {
    var endpoints = ai.getMcpServer(NAME).getBackendEndpoints();
    expect("no endpoints", false, endpoints.isEmpty());
    for (var endpoint : endpoints) {
      expectForecast(endpoint);
    }
  }

  /** Retries the call, because the wrapper registers before it listens. */
  static void expectForecast(McpEndpointInfo endpoint) throws Exception {
    until("forecast", FORECAST + endpoint.getPort(), () -> callTool(endpoint));
  }

  private static String callTool(McpEndpointInfo endpoint) throws Exception {
    var request = HttpRequest.newBuilder(new URI("http", null, endpoint.getAddress(), endpoint.getPort(), endpoint.getPath(), null, null))
        .headers("Content-Type", "application/json", "Accept", "application/json, text/event-stream")
        .timeout(Duration.ofSeconds(LIMIT_SECONDS))
        .POST(HttpRequest.BodyPublishers.ofString("""
            {"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": {"name": "forecast", "arguments": {"city": "Hangzhou"}}}"""));
    String body = HTTP.send(request.build(), HttpResponse.BodyHandlers.ofString()).body();
    return JacksonUtils.toObj(body).at("/result/content/0/text").asText(body);
  }

  /** The replica registers only if the stored specification matches its own. */
  private void killReplica() throws Exception {
    Process replica = startServer(PORT + 1);
    try {
      awaitEndpoints(PORT + "," + (PORT + 1));
      callEndpoints();
    } finally {
      replica.destroyForcibly();
    }
    awaitEndpoints("" + PORT);
  }
}
