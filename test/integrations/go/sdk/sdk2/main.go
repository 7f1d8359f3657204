// Sdk2 drives the 2.x Go SDK, directly or with the calls that a framework's Nacos plugin makes.
// The frameworks themselves are not linked.
package main

import (
	"fmt"

	"github.com/nacos-group/nacos-sdk-go/v2/common/constant"
	"github.com/nacos-group/nacos-sdk-go/v2/vo"

	"github.com/pharos-registry/pharos/test/integrations/go/sdk/driver"
)

const (
	group   = constant.DEFAULT_GROUP
	cluster = "DEFAULT"
)

func main() {
	products := map[string]func(driver.Env) driver.Checks{
		"nacos-sdk-go": sdk, "dubbo-go": dubbo, "kratos": kratos, "go-zero": goZero, "hertz": hertz, "kitex": kitex,
	}
	driver.Run("github.com/nacos-group/nacos-sdk-go/v2", func(env driver.Env) driver.Checks {
		start, ok := products[env.Name]
		if !ok {
			driver.ExitOn(fmt.Errorf("unknown product %q", env.Name))
		}
		return start(env)
	})
}

func sdk(env driver.Env) driver.Checks {
	names, configs := newNaming(env, constant.ClientConfig{}), newConfigs(env)
	names.announce(instance(env.Name, env.Port))
	names.watch(env.Name + "-peer")
	configs.follow(group, env.Name)
	return driver.Checks{
		"service list":    func() error { return names.lists(env.Name) },
		"compare-and-set": func() error { return configs.compareAndSet(group, env.Name+"-cas") },
	}
}

// settings adds the harness's servers, credentials and work directory to a product's client config.
func settings(env driver.Env, own constant.ClientConfig) vo.NacosClientParam {
	own.Username, own.Password, own.LogDir, own.CacheDir = env.Username, env.Password, env.Work, env.Work
	all := vo.NacosClientParam{ClientConfig: &own}
	for _, server := range env.Servers {
		all.ServerConfigs = append(all.ServerConfigs, *constant.NewServerConfig(server.Addr().String(), uint64(server.Port())))
	}
	return all
}
