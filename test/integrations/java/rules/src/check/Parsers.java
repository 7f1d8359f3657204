package check;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.alibaba.cloud.nacos.parser.NacosByteArrayResource;
import com.alibaba.cloud.nacos.parser.NacosJsonPropertySourceLoader;
import com.alibaba.cloud.sentinel.datasource.converter.JsonConverter;
import com.alibaba.csp.sentinel.adapter.gateway.common.rule.GatewayFlowRule;
import com.alibaba.csp.sentinel.adapter.gateway.common.rule.GatewayRuleManager;
import com.alibaba.csp.sentinel.slots.block.authority.AuthorityRule;
import com.alibaba.csp.sentinel.slots.block.authority.AuthorityRuleManager;
import com.alibaba.csp.sentinel.slots.block.degrade.DegradeRule;
import com.alibaba.csp.sentinel.slots.block.degrade.DegradeRuleManager;
import com.alibaba.csp.sentinel.slots.block.flow.FlowRule;
import com.alibaba.csp.sentinel.slots.block.flow.FlowRuleUtil;
import com.alibaba.csp.sentinel.slots.block.flow.param.ParamFlowRule;
import com.alibaba.csp.sentinel.slots.block.flow.param.ParamFlowRuleUtil;
import com.alibaba.csp.sentinel.slots.system.SystemRule;
import com.alibaba.fastjson.JSON;
import com.fasterxml.jackson.annotation.JsonAutoDetect.Visibility;
import com.fasterxml.jackson.annotation.PropertyAccessor;
import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.File;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Predicate;
import org.apache.dubbo.common.URL;
import org.apache.dubbo.common.utils.PojoUtils;
import org.apache.dubbo.rpc.cluster.configurator.parser.ConfigParser;
import org.apache.dubbo.rpc.cluster.router.AbstractRouterRule;
import org.apache.dubbo.rpc.cluster.router.condition.ConditionStateRouter;
import org.apache.dubbo.rpc.cluster.router.condition.MultiDestConditionRouter;
import org.apache.dubbo.rpc.cluster.router.condition.config.model.ConditionRouterRule;
import org.apache.dubbo.rpc.cluster.router.condition.config.model.ConditionRuleParser;
import org.apache.dubbo.rpc.cluster.router.condition.config.model.ConditionSubSet;
import org.apache.dubbo.rpc.cluster.router.condition.config.model.MultiDestConditionRouterRule;
import org.apache.dubbo.rpc.cluster.router.mesh.rule.destination.DestinationRule;
import org.apache.dubbo.rpc.cluster.router.mesh.rule.virtualservice.VirtualServiceRule;
import org.apache.dubbo.rpc.cluster.router.script.config.model.ScriptRule;
import org.apache.dubbo.rpc.cluster.router.tag.model.TagRuleParser;
import org.springframework.boot.context.properties.bind.Bindable;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.boot.context.properties.bind.PropertySourcesPlaceholdersResolver;
import org.springframework.boot.context.properties.bind.validation.ValidationBindHandler;
import org.springframework.boot.context.properties.source.ConfigurationPropertySources;
import org.springframework.boot.env.PropertiesPropertySourceLoader;
import org.springframework.boot.env.PropertySourceLoader;
import org.springframework.boot.env.YamlPropertySourceLoader;
import org.springframework.cloud.gateway.config.GatewayProperties;
import org.springframework.core.NestedExceptionUtils;
import org.springframework.core.env.EnumerablePropertySource;
import org.springframework.core.env.PropertySource;
import org.springframework.validation.beanvalidation.LocalValidatorFactoryBean;
import org.yaml.snakeyaml.LoaderOptions;
import org.yaml.snakeyaml.Yaml;
import org.yaml.snakeyaml.constructor.SafeConstructor;

/** Parses the rules in texts.json with the real client parsers, and writes the parsed values to results.json. */
public final class Parsers {
  /** Converts the fields of the clients' objects to JSON. */
  private static final ObjectMapper FIELDS =
      new ObjectMapper().setVisibility(PropertyAccessor.ALL, Visibility.NONE).setVisibility(PropertyAccessor.FIELD, Visibility.ANY);
  /** Uses the same settings as Spring Cloud Alibaba's SentinelAutoConfiguration. */
  private static final ObjectMapper JACKSON = new ObjectMapper().configure(DeserializationFeature.FAIL_ON_UNKNOWN_PROPERTIES, false);
  private static final LocalValidatorFactoryBean VALIDATOR = new LocalValidatorFactoryBean();
  private static final URL CONSUMER = URL.valueOf("consumer://127.0.0.1/com.example.Orders");

  public static void main(String[] args) throws Exception {
    VALIDATOR.afterPropertiesSet();
    List<Object> results = new ArrayList<>();
    for (JsonNode sample : JACKSON.readTree(new File("texts.json"))) {
      try {
        results.add(Map.of("values", read(sample.get("kind").asText(), sample.get("text").asText())));
      } catch (Exception e) {
        results.add(Map.of("error", NestedExceptionUtils.getMostSpecificCause(e).toString()));
      }
    }
    FIELDS.writeValue(new File("results.json"), results);
    System.exit(0);
  }

  /** Returns one value for each parser that supports this kind of rule. */
  private static List<?> read(String kind, String text) throws Exception {
    return switch (kind) {
      case "sentinel-flow" -> sentinel(text, FlowRule.class, FlowRuleUtil::isValidRule);
      case "sentinel-degrade" -> sentinel(text, DegradeRule.class, DegradeRuleManager::isValidRule);
      case "sentinel-authority" -> sentinel(text, AuthorityRule.class, AuthorityRuleManager::isValidRule);
      case "sentinel-system" -> sentinel(text, SystemRule.class, rule -> true); // Sentinel does not validate system rules
      case "sentinel-param" -> sentinel(text, ParamFlowRule.class, ParamFlowRuleUtil::isValidRule);
      case "sentinel-gateway" -> sentinel(text, GatewayFlowRule.class, GatewayRuleManager::isValidRule);
      case "dubbo-tag" -> List.of(valid(TagRuleParser.parse(text)));
      case "dubbo-script" -> List.of(valid(ScriptRule.parse(text)));
      case "dubbo-condition" -> List.of(condition(text));
      case "dubbo-configurator" -> List.of(configurator(text));
      case "dubbo-mesh" -> List.of(mesh(text));
      case "gateway-webflux" -> List.of(routes(text));
      case "yaml" -> List.of(properties(new YamlPropertySourceLoader(), text));
      case "properties" -> List.of(properties(new PropertiesPropertySourceLoader(), text));
      case "json" -> List.of(properties(new NacosJsonPropertySourceLoader(), text));
      case "yaml documents" -> documents(new YamlPropertySourceLoader(), text);
      case "properties documents" -> documents(new PropertiesPropertySourceLoader(), text);
      case "json documents" -> documents(new NacosJsonPropertySourceLoader(), text);
      default -> throw new AssertionError("unknown kind " + kind);
    };
  }

  private static <T> List<?> sentinel(String text, Class<T> type, Predicate<T> valid) {
    Collection<?> jackson = new JsonConverter<>(JACKSON, type).convert(text);
    List<Collection<?>> both = List.of(jackson, JSON.parseArray(text, type));
    for (Collection<?> rules : both) {
      require(rules.stream().map(type::cast).allMatch(valid), "isValidRule is false");
    }
    return both;
  }

  private static AbstractRouterRule valid(AbstractRouterRule rule) {
    require(rule != null && rule.isValid(), "isValid is false");
    return rule;
  }

  /** Parses a condition rule and creates its routers, which parse the expressions and compute the weights. */
  private static JsonNode condition(String text) throws Exception {
    AbstractRouterRule rule = valid(ConditionRuleParser.parse(text));
    JsonNode value = FIELDS.valueToTree(rule);
    if (rule instanceof ConditionRouterRule plain) {
      plain.getConditions().forEach(condition -> new ConditionStateRouter<>(CONSUMER, condition, false, true));
      return value;
    }
    var conditions = ((MultiDestConditionRouterRule) rule).getConditions();
    for (int i = 0; i < conditions.size(); i++) {
      List<ConditionSubSet> subsets = new MultiDestConditionRouter<>(CONSUMER, conditions.get(i), false, true).getThenCondition();
      for (int j = 0; j < subsets.size(); j++) {
        ((ObjectNode) value.at("/conditions/" + i + "/to/" + j)).put("weight", subsets.get(j).getSubSetWeight());
      }
    }
    return value;
  }

  private static Object configurator(String text) throws Exception {
    require(!ConfigParser.parseConfigurators(text).isEmpty(), "no configurators");
    var parseObject = ConfigParser.class.getDeclaredMethod("parseObject", String.class);
    parseObject.setAccessible(true);
    return parseObject.invoke(null, text);
  }

  /** Mirrors the logic of MeshAppRuleListener and MeshRuleRouter, which require a running consumer. */
  @SuppressWarnings("unchecked")
  private static List<Object> mesh(String text) throws Exception {
    List<Object> rules = new ArrayList<>();
    for (Object document : new Yaml(new SafeConstructor(new LoaderOptions())).loadAll(text)) {
      var map = (Map<String, Object>) document;
      Class<?> type = Map.of("DestinationRule", DestinationRule.class, "VirtualService", VirtualServiceRule.class).get(map.get("kind"));
      rules.add(PojoUtils.mapToPojo(map, type));
    }
    return rules;
  }

  private static Object routes(String text) throws Exception {
    List<PropertySource<?>> sources = load(new YamlPropertySourceLoader(), text);
    return new Binder(ConfigurationPropertySources.from(sources), new PropertySourcesPlaceholdersResolver(sources))
        .bindOrCreate(GatewayProperties.PREFIX, Bindable.of(GatewayProperties.class), new ValidationBindHandler(VALIDATOR)).getRoutes();
  }

  private static Map<String, String> properties(PropertySourceLoader loader, String text) throws Exception {
    Map<String, String> all = new TreeMap<>();
    documents(loader, text).forEach(all::putAll);
    return all;
  }

  private static List<Map<String, String>> documents(PropertySourceLoader loader, String text) throws Exception {
    List<Map<String, String>> all = new ArrayList<>();
    for (PropertySource<?> source : load(loader, text)) {
      Map<String, String> values = new TreeMap<>();
      all.add(values);
      for (String name : ((EnumerablePropertySource<?>) source).getPropertyNames()) {
        values.put(name, String.valueOf(source.getProperty(name)));
      }
    }
    return all;
  }

  private static List<PropertySource<?>> load(PropertySourceLoader loader, String text) throws Exception {
    return loader.load("config", new NacosByteArrayResource(text.getBytes(UTF_8)));
  }

  private static void require(boolean condition, String otherwise) {
    if (!condition) {
      throw new IllegalArgumentException(otherwise);
    }
  }
}
