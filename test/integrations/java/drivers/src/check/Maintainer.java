package check;

import static check.Driver.*;

import com.alibaba.nacos.api.ai.model.mcp.McpEndpointSpec;
import com.alibaba.nacos.maintainer.client.ai.AiMaintainerFactory;
import com.alibaba.nacos.maintainer.client.ai.AiMaintainerService;
import com.alibaba.nacos.maintainer.client.config.ConfigMaintainerFactory;
import com.alibaba.nacos.maintainer.client.config.ConfigMaintainerService;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.function.Function;

/** Drives the core and AI methods of nacos-maintainer-client. Separate classes cover the config and naming methods. */
public final class Maintainer {
  static final String PUBLIC = "public";

  private final ConfigMaintainerService core = ConfigMaintainerFactory.createConfigMaintainerService(settings());
  private final AiMaintainerService ai = AiMaintainerFactory.createAiMaintainerService(settings());

  public static void main(String[] args) {
    drive(Maintainer::new);
  }

  private Maintainer() throws Exception {
    say("version", version("nacos-maintainer-client"));
    var configs = new MaintainerConfigs(core);
    var naming = new MaintainerNaming();
    check("configs", configs::lifeCycle);
    check("history", configs::history);
    check("beta", configs::beta);
    check("clone", configs::cloning);
    check("listeners", configs::listeners);
    check("services", naming::services);
    check("instances", naming::instances);
    check("clients", naming::clients);
    check("namespaces", this::namespaces);
    check("server state", this::state);
    check("operations", this::operations);
    check("plugins refused", this::plugins);
    check("MCP servers", this::mcpServers);
    check("other AI methods rejected", this::ai);
  }

  static <T, F> List<F> each(Collection<T> items, Function<T, F> field) {
    return items.stream().map(field).toList();
  }

  private void namespaces() throws Exception {
    String id = fresh("namespace");
    expect("createNamespace", true, core.createNamespace(id, "first", "made"));
    expect("checkNamespaceIdExist", true, core.checkNamespaceIdExist(id));
    expect("updateNamespace", true, core.updateNamespace(id, "second", "changed"));
    expect("getNamespace", "second", core.getNamespace(id).getNamespaceShowName());
    expect("getNamespaceList", true, each(core.getNamespaceList(), n -> n.getNamespace()).containsAll(List.of(PUBLIC, id)));
    expect("deleteNamespace", true, core.deleteNamespace(id));
    expect("checkNamespaceIdExist after deletion", false, core.checkNamespaceIdExist(id));
  }

  private void state() throws Exception {
    expect("getServerState", "true", core.getServerState().get("auth_enabled"));
    expect("liveness", true, core.liveness());
    expect("readiness", true, core.readiness());
    int nodes = ADDR.split(",").length;
    expect("listClusterNodes", nodes, core.listClusterNodes("", "").size());
    expect("getClusterLoaderMetrics", nodes, core.getClusterLoaderMetrics().getMemberCount());
  }

  /** Uses arguments that do not affect other products on the same servers. The SDK throws if a call is rejected. */
  private void operations() throws Exception {
    core.getIdGenerators();
    core.updateLogLevel("core-cluster", "INFO");
    core.setLogLevel("config-server", "INFO");
    core.updateLocalCacheFromStore();
    core.reloadConnectionCount(100_000, "");
    core.smartReloadCluster("1000");
    core.raftOps("doSnapshot", livingNode(), "naming_persistent_service_v2");
    core.updateLookupMode("file");
  }

  private void plugins() throws Exception {
    expect("listPlugins", List.of(), core.listPlugins(""));
    refused("getPluginDetail", "not supported", () -> core.getPluginDetail("auth", "nacos"));
    refused("getPluginAvailability", "not supported", () -> core.getPluginAvailability("auth", "nacos"));
    refused("updatePluginStatus", "not supported", () -> core.updatePluginStatus("auth", "nacos", true, true));
    refused("updatePluginConfig", "not supported", () -> core.updatePluginConfig("auth", "nacos", Map.of(), true));
  }

  private void mcpServers() throws Exception {
    String local = fresh("local");
    String id = ai.createLocalMcpServer(local, "1.0.0");
    var server = ai.getMcpServerDetail(local, "1.0.0");
    expect("getMcpServerDetail", id, server.getId());
    server.getVersionDetail().setVersion("2.0.0");
    expect("updateMcpServer", true, ai.updateMcpServer(local, server, null, null));
    expect("listMcpServer", List.of("2.0.0"), each(ai.listMcpServer(local, 1, 10).getPageItems(), s -> s.getVersion()));

    String remote = fresh("remote");
    var endpoint = new McpEndpointSpec();
    endpoint.setType("DIRECT");
    endpoint.setData(Map.of("address", HOST, "port", "" + PORT));
    ai.createRemoteMcpServer(remote, "1.0.0", "mcp-sse", endpoint);
    until("endpoints", List.of(PORT), () -> each(ai.getMcpServerDetail(remote, "1.0.0").getBackendEndpoints(), e -> e.getPort()));
    expect("searchMcpServer", 2, ai.searchMcpServer(NAME).getTotalCount());

    expect("deleteMcpServer", true, ai.deleteMcpServer(local) && ai.deleteMcpServer(remote));
    expect("searchMcpServer after deletion", 0, ai.searchMcpServer(NAME).getTotalCount());
  }

  private void ai() throws Exception {
    refused("listAgentCards", "not supported", ai::listAgentCards);
    refused("listPrompts", "not supported", () -> ai.prompt().listPrompts("", 1, 10));
    refused("listSkills", "not supported", () -> ai.skill().listSkills("", 1, 10));
  }
}
