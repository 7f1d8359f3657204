package check;

import static check.Driver.*;

import com.alibaba.csp.sentinel.SphO;
import com.alibaba.csp.sentinel.datasource.nacos.NacosDataSource;
import com.alibaba.csp.sentinel.slots.block.flow.FlowRule;
import com.alibaba.csp.sentinel.slots.block.flow.FlowRuleManager;
import com.alibaba.fastjson.JSON;

/**
 * Drives Sentinel with flow rules from its Nacos data source. The number that the harness publishes is the limit in
 * calls per second.
 */
public final class Sentinel {
  public static void main(String[] args) {
    drive(() -> {
      sayVersions("sentinel-datasource-nacos");
      String id = NAME + "-flow-rules";
      var source = new NacosDataSource<>(settings(), "SENTINEL_GROUP", id, text -> JSON.parseArray(text, FlowRule.class));
      FlowRuleManager.register2Property(source.getProperty());
      say("listening", "SENTINEL_GROUP", id, "[{\"resource\":\"orders\",\"grade\":1,\"count\":%d}]");
      poll("config", () -> String.valueOf(limit()));
      check("flow rule", () -> until("calls admitted of 50", limit(), Sentinel::burst));
    });
  }

  private static int limit() {
    return FlowRuleManager.getRules().stream().mapToInt(rule -> (int) rule.getCount()).findFirst().orElse(-1);
  }

  private static int burst() {
    int admitted = 0;
    for (int i = 0; i < 50; i++) {
      if (SphO.entry("orders")) {
        admitted++;
        SphO.exit();
      }
    }
    return admitted;
  }
}
