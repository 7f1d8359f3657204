package check;

import static check.Driver.*;

import com.alibaba.nacos.api.config.listener.ConfigFuzzyWatchChangeEvent;
import com.alibaba.nacos.api.exception.NacosException;
import com.alibaba.nacos.api.lock.LockService;
import com.alibaba.nacos.api.lock.NacosLockFactory;
import com.alibaba.nacos.api.lock.model.LockInstance;
import com.alibaba.nacos.api.naming.listener.FuzzyWatchChangeEvent;
import com.alibaba.nacos.client.lock.core.NLockFactory;
import java.util.HashSet;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;

/**
 * Drives the features added in nacos-client 3.x. The watches are set only once, so the checks after a fault verify that
 * they resumed.
 */
public final class Client3 {
  private static final String PATTERN = NAME + "-fuzzy-*";

  private final Client client = new Client();
  private final ConfigWatcher configWatcher = new ConfigWatcher();
  private final ServiceWatcher serviceWatcher = new ServiceWatcher();
  private final Set<String> services = new HashSet<>();
  private final LockService holder = NacosLockFactory.createLockService(settings());
  private final LockService rival = NacosLockFactory.createLockService(settings());
  private final LockInstance held = NLockFactory.getLock(NAME + "-held", TimeUnit.MINUTES.toMillis(20));
  private String config = fresh("fuzzy");

  public static void main(String[] args) {
    drive(Client3::new);
  }

  private Client3() throws Exception {
    // This config and service are created before the watches, so they arrive with the initial sync.
    expect("publishConfig", true, client.configs.publishConfig(config, GROUP, "1"));
    addService();
    client.configs.fuzzyWatchWithGroupKeys(PATTERN, GROUP, configWatcher).get(LIMIT_SECONDS, TimeUnit.SECONDS);
    client.naming.fuzzyWatchWithServiceKeys(PATTERN, GROUP, serviceWatcher).get(LIMIT_SECONDS, TimeUnit.SECONDS);
    expect("lock", true, holder.lock(held));
    check("fuzzy watch of configs", this::watchConfigs);
    check("fuzzy watch of services", this::watchServices);
    check("locks", this::locks);
  }

  private void watchConfigs() throws Exception {
    String old = config;
    config = fresh("fuzzy");
    expect("publishConfig", true, client.configs.publishConfig(config, "OTHER_GROUP", "1"));
    expect("publishConfig", true, client.configs.publishConfig(config, GROUP, "1"));
    until("configs after a publish", Set.of(GROUP + old, GROUP + config), () -> configWatcher.seen);
    expect("removeConfig", true, client.configs.removeConfig(old, GROUP));
    until("configs after a removal", Set.of(GROUP + config), () -> configWatcher.seen);
  }

  private void addService() throws NacosException {
    client.naming.registerInstance(fresh("fuzzy"), "OTHER_GROUP", HOST, PORT);
    client.naming.registerInstance(fresh("fuzzy"), GROUP, HOST, PORT);
    services.add(GROUP + fresh("fuzzy"));
  }

  private void watchServices() throws Exception {
    addService();
    until("services", services, () -> serviceWatcher.seen);
  }

  private void locks() throws Exception {
    expect("taking a lock that is held since the start", false, rival.lock(held));
    LockInstance lock = NLockFactory.getLock(fresh("lock"), TimeUnit.MINUTES.toMillis(5));
    expect("taking a free lock", true, holder.lock(lock));
    expect("taking a held lock", false, rival.lock(lock));
    expect("unLock", true, holder.unLock(lock));
    expect("taking a released lock", true, rival.lock(NLockFactory.getLock(lock.getKey(), 500L)));
    until("taking an expired lock", true, () -> holder.lock(lock));
    expect("releasing the lock that is held since the start", true, holder.unLock(held));
    expect("taking it again", true, holder.lock(held));
  }

  private static void apply(Set<String> seen, String change, String key) {
    if (change.startsWith("DELETE")) {
      seen.remove(key);
    } else {
      seen.add(key);
    }
  }

  private static final class ConfigWatcher extends com.alibaba.nacos.api.config.listener.AbstractFuzzyWatchEventWatcher {
    final Set<String> seen = ConcurrentHashMap.newKeySet();

    @Override
    public void onEvent(ConfigFuzzyWatchChangeEvent event) {
      apply(seen, event.getChangedType(), event.getGroup() + event.getDataId());
    }
  }

  private static final class ServiceWatcher extends com.alibaba.nacos.api.naming.listener.AbstractFuzzyWatchEventWatcher {
    final Set<String> seen = ConcurrentHashMap.newKeySet();

    @Override
    public void onEvent(FuzzyWatchChangeEvent event) {
      apply(seen, event.getChangeType(), event.getGroupName() + event.getServiceName());
    }
  }
}
