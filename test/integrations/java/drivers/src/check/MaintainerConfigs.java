package check;

import static check.Driver.*;
import static check.Maintainer.PUBLIC;
import static check.Maintainer.each;

import com.alibaba.nacos.api.NacosFactory;
import com.alibaba.nacos.api.config.listener.AbstractListener;
import com.alibaba.nacos.api.config.model.ConfigCloneInfo;
import com.alibaba.nacos.api.config.model.SameConfigPolicy;
import com.alibaba.nacos.api.exception.NacosException;
import com.alibaba.nacos.maintainer.client.config.ConfigMaintainerService;
import java.util.Arrays;
import java.util.List;

/** Checks the config methods of the maintainer SDK. */
final class MaintainerConfigs {
  private final ConfigMaintainerService admin;

  MaintainerConfigs(ConfigMaintainerService admin) throws NacosException {
    this.admin = admin;
    expect("publishConfig", true, admin.publishConfig(NAME, "listened to"));
    NacosFactory.createConfigService(settings()).addListener(NAME, GROUP, new AbstractListener() {
      @Override
      public void receiveConfigInfo(String content) {}
    });
  }

  void lifeCycle() throws Exception {
    String id = fresh("config");
    expect("publishConfig", true, admin.publishConfig(id, GROUP, PUBLIC, "a: 你好", "shop", USERNAME, "red", "first", "yaml"));
    expect("getConfig", List.of("a: 你好", "shop", "red", "first", "yaml"), fields(id));
    expect("updateConfigMetadata", true, admin.updateConfigMetadata(id, GROUP, PUBLIC, "second", "blue"));
    expect("getConfig after an update", List.of("a: 你好", "shop", "blue", "second", "yaml"), fields(id));
    expect("listConfigs", List.of(id), each(admin.listConfigs(id, GROUP, PUBLIC).getPageItems(), c -> c.getDataId()));
    expect("searchConfigs", List.of(id), each(admin.searchConfigs(id.substring(1), GROUP, PUBLIC).getPageItems(), c -> c.getDataId()));
    expect("search by content and tag", 1, search("*你好*", "blue"));
    expect("search by another content", 0, search("*再见*", "blue"));
    expect("search by another tag", 0, search("*你好*", "red"));
    expect("getConfigListByNamespace", true, each(admin.getConfigListByNamespace(PUBLIC), c -> c.getDataId()).contains(id));
    expect("deleteConfig", true, admin.deleteConfig(id));
    refused("getConfig after deletion", "not exist", () -> admin.getConfig(id));
  }

  private List<String> fields(String id) throws NacosException {
    var config = admin.getConfig(id);
    return Arrays.asList(config.getContent(), config.getAppName(), config.getConfigTags(), config.getDesc(), config.getType());
  }

  private int search(String content, String tag) throws NacosException {
    return admin.searchConfigByDetails(NAME + "*", GROUP, PUBLIC, "blur", content, "yaml", tag, "shop", 1, 10).getTotalCount();
  }

  void history() throws Exception {
    String id = fresh("history");
    for (String content : List.of("1", "2", "3")) {
      expect("publishConfig", true, admin.publishConfig(id, content));
    }
    var entries = admin.listConfigHistory(id, GROUP, PUBLIC, 1, 10).getPageItems();
    expect("listConfigHistory", List.of("U", "U", "I"), each(entries, e -> e.getOpType().trim()));
    expect("getConfigHistoryInfo", "1", admin.getConfigHistoryInfo(id, GROUP, PUBLIC, entries.get(2).getId()).getContent());
    long config = admin.getConfig(id).getId();
    expect("getPreviousConfigHistoryInfo", "2", admin.getPreviousConfigHistoryInfo(id, GROUP, PUBLIC, config).getContent());
  }

  void beta() throws Exception {
    String id = fresh("beta");
    expect("publishConfig", true, admin.publishConfig(id, "stable"));
    expect("publishBetaConfig", true, admin.publishBetaConfig(id, GROUP, PUBLIC, "beta", null, null, null, null, null, HOST));
    expect("queryBeta", "beta", admin.queryBeta(id, GROUP).getContent());
    expect("getConfig", "stable", admin.getConfig(id).getContent());
    expect("stopBeta", true, admin.stopBeta(id, GROUP));
    refused("queryBeta after stopBeta", "not in beta", () -> admin.queryBeta(id, GROUP));
  }

  void cloning() throws Exception {
    String id = fresh("clone");
    var clone = new ConfigCloneInfo();
    clone.setConfigId(admin.getConfig(NAME).getId());
    clone.setTargetDataId(id);
    clone.setTargetGroupName("CLONES");
    expect("cloneConfig", 1, admin.cloneConfig(PUBLIC, List.of(clone), USERNAME, SameConfigPolicy.ABORT).get("succCount"));
    expect("cloneConfig again", 1, admin.cloneConfig(PUBLIC, List.of(clone), USERNAME, SameConfigPolicy.SKIP).get("skipCount"));
    var copy = admin.getConfig(id, "CLONES");
    expect("the clone", "listened to", copy.getContent());
    expect("deleteConfigs", true, admin.deleteConfigs(List.of(copy.getId())));
    refused("getConfig after deleteConfigs", "not exist", () -> admin.getConfig(id, "CLONES"));
  }

  void listeners() throws Exception {
    String md5 = admin.getConfig(NAME).getMd5();
    until("getListeners", List.of(md5), () -> List.copyOf(admin.getListeners(NAME, GROUP).getListenersStatus().values()));
    String ip = admin.getListeners(NAME, GROUP).getListenersStatus().keySet().iterator().next();
    expect("getAllSubClientConfigByIp", true, admin.getAllSubClientConfigByIp(ip, true, PUBLIC, true).getListenersStatus().containsValue(md5));
  }
}
