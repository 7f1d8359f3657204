package console

// configSamples returns the samples that read a config. The console shows the first by default.
func configSamples() []sample {
	return []sample{
		{"yaml", "Spring Cloud Alibaba", springConfig},
		{"bash", "curl", curlStart + "  '{base}/v1/cs/configs?tenant={Namespace}&group={Group}&dataId={Name}'\n"},
		{"java", "Java SDK", javaConfig},
		{"go", "Go SDK", goConfig},
		{"python", "Python SDK", pythonConfig},
		{"javascript", "Node.js SDK", nodeConfig},
		{"csharp", "C# SDK", csharpConfig},
	}
}

// serviceSamples returns the samples that discover the instances of a service.
func serviceSamples() []sample {
	return []sample{
		{"yaml", "Spring Cloud Alibaba", springService},
		{"bash", "curl", curlStart + "  '{base}/v1/ns/instance/list?namespaceId={Namespace}&groupName={Group}&serviceName={Name}&healthyOnly=true'\n"},
		{"java", "Java SDK", javaService},
		{"go", "Go SDK", goService},
		{"python", "Python SDK", pythonService},
		{"javascript", "Node.js SDK", nodeService},
		{"csharp", "C# SDK", csharpService},
	}
}

// Spring registers an application whenever the discovery starter is on the classpath, so the config
// sample disables registration too.
const springClient = `  cloud:
    nacos:
      server-addr: "{host}:{port}"
      username: "your application"{login}
      password: "your password"{login}
      discovery:
        # Set to true if this application should receive calls.
        register-enabled: false
        namespace: "{namespace}"
`

const springConfig = `# application.yaml
spring:
  config:
    import:
      - "nacos:{name}?group={group}&refreshEnabled=true"
` + springClient + `      config:
        namespace: "{namespace}"
`

const springService = `# application.yaml
# In your code: discoveryClient.getInstances("{name}")
spring:
` + springClient + `        group: "{group}"
      config:
        import-check:
          enabled: false # start without importing a config
`

const curlStart = `APPLICATION='your application' PASSWORD='your password'{login}
TOKEN=$(curl -sS '{base}/v1/auth/login' \{login}
  --data-urlencode "username=$APPLICATION" --data-urlencode "password=$PASSWORD" |{login}
  sed 's/.*"accessToken":"\([^"]*\)".*/\1/'){login}
curl -sS \
  -H "accessToken: $TOKEN" \{login}
`

const javaStart = `import java.util.Properties;

public class Sample {
    public static void main(String[] args) throws Exception {
        Properties properties = new Properties();
        properties.put("serverAddr", "{host}:{port}");
        properties.put("namespace", "{namespace}");
        properties.put("username", "your application");{login}
        properties.put("password", "your password");{login}
`

const javaConfig = `// Maven: com.alibaba.nacos:nacos-client
import com.alibaba.nacos.api.NacosFactory;
import com.alibaba.nacos.api.config.ConfigService;
import com.alibaba.nacos.api.config.listener.AbstractListener;
` + javaStart + `        ConfigService configs = NacosFactory.createConfigService(properties);
        System.out.println(configs.getConfig("{name}", "{group}", 5000));
        configs.addListener("{name}", "{group}", new AbstractListener() {
            public void receiveConfigInfo(String content) { System.out.println(content); }
        });
        Thread.currentThread().join();
    }
}
`

const javaService = `// Maven: com.alibaba.nacos:nacos-client
import com.alibaba.nacos.api.NacosFactory;
import com.alibaba.nacos.api.naming.NamingService;
import com.alibaba.nacos.api.naming.listener.NamingEvent;
` + javaStart + `        NamingService naming = NacosFactory.createNamingService(properties);
        System.out.println(naming.selectInstances("{name}", "{group}", true));
        naming.subscribe("{name}", "{group}",
            event -> System.out.println(((NamingEvent) event).getInstances()));
        Thread.currentThread().join();
    }
}
`

const goStart = `// go get github.com/nacos-group/nacos-sdk-go/v2@v2.3.5 && go mod tidy
package main

import (
	"fmt"
	"log"

	"github.com/nacos-group/nacos-sdk-go/v2/clients"
	"github.com/nacos-group/nacos-sdk-go/v2/common/constant"
	"github.com/nacos-group/nacos-sdk-go/v2/vo"
)

func main() {
	settings := vo.NacosClientParam{
		ServerConfigs: []constant.ServerConfig{*constant.NewServerConfig("{host}", {port})},
		ClientConfig: &constant.ClientConfig{
			NamespaceId: "{namespace}", NotLoadCacheAtStart: true,
			Username: "your application", Password: "your password",{login}
		},
	}
`

const goConfig = goStart + `	configs, err := clients.NewConfigClient(settings)
	if err != nil {
		log.Fatal(err)
	}
	content, err := configs.GetConfig(vo.ConfigParam{DataId: "{name}", Group: "{group}"})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(content)
}
`

const goService = goStart + `	naming, err := clients.NewNamingClient(settings)
	if err != nil {
		log.Fatal(err)
	}
	instances, err := naming.SelectInstances(vo.SelectInstancesParam{
		ServiceName: "{name}", GroupName: "{group}", HealthyOnly: true,
	})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(instances)
}
`

const pythonStart = `# pip install nacos-sdk-python==3.2.0
import asyncio
from v2 import nacos

settings = (nacos.ClientConfigBuilder().server_address("{host}:{port}")
            .username("your application").password("your password"){login}
            .namespace_id("{namespace}").build())
`

const pythonConfig = pythonStart + `
async def on_change(namespace, group, data_id, content):
    print(content, flush=True)

async def main():
    configs = await nacos.NacosConfigService.create_config_service(settings)
    print(await configs.get_config(nacos.ConfigParam(data_id="{name}", group="{group}")), flush=True)
    await configs.add_listener("{name}", "{group}", on_change)
    await asyncio.Event().wait()

asyncio.run(main())
`

const pythonService = pythonStart + `
async def on_change(instances):
    print(instances, flush=True)

async def main():
    naming = await nacos.NacosNamingService.create_naming_service(settings)
    service = {"service_name": "{name}", "group_name": "{group}"}
    print(await naming.list_instances(nacos.ListInstanceParam(**service, healthy_only=True)), flush=True)
    await naming.subscribe(nacos.SubscribeServiceParam(**service, subscribe_callback=on_change))
    await asyncio.Event().wait()

asyncio.run(main())
`

const nodeConfig = `// npm install nacos@2.6.3
// Unlike NacosConfigClient, DataClient is not shared with other processes on this machine.
const { DataClient } = require("nacos");

const configs = new DataClient({
  serverAddr: "{host}:{port}",
  namespace: "{namespace}",
  username: "your application", password: "your password",{login}
});
configs.on("error", console.error);
configs.subscribe({ dataId: "{name}", group: "{group}" }, (content) => console.log(content));
`

const nodeService = `// npm install nacos@2.6.3
const { NacosNamingClient } = require("nacos");

const naming = new NacosNamingClient({
  serverList: "{host}:{port}",
  namespace: "{namespace}",
  username: "your application", password: "your password",{login}
  logger: { debug() {}, info() {}, warn: console.error, error: console.error },
});
naming.on("error", console.error);
naming.ready().then(() => {
  naming.subscribe({ serviceName: "{name}", groupName: "{group}" }, (instances) => console.log(instances));
});
`

const csharpOptions = `{
    o.ServerAddresses = new List<string> { "http://{host}:{port}/" };
    o.Namespace = "{namespace}";
    o.UserName = "your application";{login}
    o.Password = "your password";{login}
`

const csharpConfig = `services.AddNacosV2Config(o =>
` + csharpOptions + `    o.ConfigUseRpc = false;
});
var content = await configs.GetConfig("{name}", "{group}", 5000);
`

const csharpService = `services.AddNacosV2Naming(o =>
` + csharpOptions + `    o.NamingUseRpc = false;
});
var instances = await naming.SelectInstances("{name}", "{group}", true);
`
