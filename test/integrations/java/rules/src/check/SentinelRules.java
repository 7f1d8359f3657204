package check;

import static check.Driver.*;
import static check.Rules.obeys;

import com.alibaba.csp.sentinel.Entry;
import com.alibaba.csp.sentinel.SphU;
import com.alibaba.csp.sentinel.context.ContextUtil;
import com.alibaba.csp.sentinel.datasource.nacos.NacosDataSource;
import com.alibaba.csp.sentinel.property.SentinelProperty;
import com.alibaba.csp.sentinel.slots.block.BlockException;
import com.alibaba.csp.sentinel.slots.block.authority.AuthorityRule;
import com.alibaba.csp.sentinel.slots.block.authority.AuthorityRuleManager;
import com.alibaba.csp.sentinel.slots.block.degrade.DegradeRule;
import com.alibaba.csp.sentinel.slots.block.degrade.DegradeRuleManager;
import com.alibaba.csp.sentinel.slots.block.flow.FlowRule;
import com.alibaba.csp.sentinel.slots.block.flow.FlowRuleManager;
import com.alibaba.fastjson.JSON;
import java.util.List;

/** Checks that Sentinel applies the rules from the rule editors. */
public final class SentinelRules {
  private static final String PASSED = "passed";
  private static final Rules FLOW = new Rules("SENTINEL_GROUP", NAME + "-flow-rules");
  private static final Rules DEGRADE = new Rules("SENTINEL_GROUP", NAME + "-degrade-rules");
  private static final Rules AUTHORITY = new Rules("SENTINEL_GROUP", NAME + "-authority-rules");

  public static void main(String[] args) {
    drive(() -> {
      sayVersions("sentinel-datasource-nacos");
      FlowRuleManager.register2Property(source(FLOW, FlowRule.class));
      DegradeRuleManager.register2Property(source(DEGRADE, DegradeRule.class));
      AuthorityRuleManager.register2Property(source(AUTHORITY, AuthorityRule.class));
      if (System.getenv("RESOURCE") != null) { // for the browser test
        poll("calls", () -> calls(System.getenv("RESOURCE"), "web"));
      }
      check("limit a caller", SentinelRules::limit);
      check("circuit breaker", SentinelRules::breaker);
      check("allow and block callers", SentinelRules::authority);
    });
  }

  private static <T> SentinelProperty<List<T>> source(Rules rules, Class<T> type) {
    return new NacosDataSource<>(settings(), rules.group(), rules.dataId(), text -> JSON.parseArray(text, type)).getProperty();
  }

  /** Makes 20 failing calls, and returns the reason if Sentinel blocks any of them. */
  private static String calls(String resource, String caller) {
    ContextUtil.enter("check", caller);
    try {
      for (int i = 0; i < 20; i++) {
        try (Entry entry = SphU.entry(resource)) {
          entry.setError(new IllegalStateException());
        }
      }
      return PASSED;
    } catch (BlockException e) {
      return e.getClass().getSimpleName();
    } finally {
      ContextUtil.exit();
    }
  }

  /**
   * Publishes a rule for two resources in turn. Only the second has a time limit, because the client may still be
   * reconnecting during the first.
   */
  private static String block(Rules rules, String preset, String json, String blocked) throws Exception {
    String resource = fresh(blocked);
    rules.preset(preset, json.formatted(resource + "-first"));
    until("the first rule", blocked, () -> calls(resource + "-first", "batch"));
    expect("without a rule", PASSED, calls(resource, "batch"));
    rules.preset(preset, json.formatted(resource));
    obeys(rules.dataId(), blocked, () -> calls(resource, "batch"));
    return resource;
  }

  private static void limit() throws Exception {
    String resource = block(FLOW, "limit-caller", "{'resource':'%s','caller':'batch','qps':3}", "FlowException");
    expect("another caller", PASSED, calls(resource, "web"));
    FLOW.remove();
    obeys("deleted rules", PASSED, () -> calls(resource, "batch"));
  }

  private static void breaker() throws Exception {
    block(DEGRADE, "", "[{'resource':'%s','grade':1,'count':0.5,'timeWindow':60}]", "DegradeException");
  }

  private static void authority() throws Exception {
    String resource = block(AUTHORITY, "allow-callers", "{'resource':'%s','callers':'web,billing'}", "AuthorityException");
    expect("an allowed caller", PASSED, calls(resource, "web"));
    expect("a call without an origin", PASSED, calls(resource, ""));
    AUTHORITY.preset("block-caller", "{'resource':'%s','caller':'web'}".formatted(resource));
    obeys("a blocked caller", "AuthorityException", () -> calls(resource, "web"));
    expect("the other allowed caller", PASSED, calls(resource, "billing"));
    String intended = resource + "-intended";
    Rules.intend("mode=enforce&allow=app:web&sentinelApp=" + NAME + "&sentinelResources=" + intended);
    obeys("an intention", "AuthorityException", () -> calls(intended, "batch"));
    expect("the intended caller", PASSED, calls(intended, "web"));
  }
}
