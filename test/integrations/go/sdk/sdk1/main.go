// Sdk1 replays the calls of Kratos' contrib/config/nacos, which still uses the 1.x SDK in Kratos 3.0.0.
package main

import (
	"github.com/nacos-group/nacos-sdk-go/clients"
	"github.com/nacos-group/nacos-sdk-go/common/constant"
	"github.com/nacos-group/nacos-sdk-go/vo"

	"github.com/pharos-registry/pharos/test/integrations/go/sdk/driver"
)

func main() {
	driver.Run("github.com/nacos-group/nacos-sdk-go", kratosConfig)
}

func kratosConfig(env driver.Env) driver.Checks {
	settings := vo.NacosClientParam{ClientConfig: &constant.ClientConfig{
		Username: env.Username, Password: env.Password, LogDir: env.Work, CacheDir: env.Work,
	}}
	for _, server := range env.Servers {
		settings.ServerConfigs = append(settings.ServerConfigs, *constant.NewServerConfig(server.Addr().String(), uint64(server.Port())))
	}
	client := driver.Must(clients.NewConfigClient(settings))
	source := vo.ConfigParam{Group: constant.DEFAULT_GROUP, DataId: env.Name + ".yaml"}
	driver.Say("listening", source.Group, source.DataId)
	// The harness may not have published yet.
	if content, err := client.GetConfig(source); err != nil {
		driver.Log(err)
	} else if content != "" {
		driver.Say("config", content)
	}
	source.OnChange = func(_, _, _, content string) { driver.Say("config", content) }
	driver.ExitOn(client.ListenConfig(source))
	return nil
}
