package main

import (
	"crypto/rand"
	"errors"
	"fmt"

	"github.com/nacos-group/nacos-sdk-go/v2/common/constant"
	"github.com/nacos-group/nacos-sdk-go/v2/vo"

	"github.com/pharos-registry/pharos/test/integrations/go/sdk/driver"
)

const dubboInterface = "check.GoGreeter"

// dubbo replays registry/nacos, config_center/nacos and metadata/report/nacos of dubbo-go at 08a4387b7.
func dubbo(env driver.Env) driver.Checks {
	names := newNaming(env, constant.ClientConfig{NotLoadCacheAtStart: true, UpdateCacheWhenEmpty: true})
	// dubbo-go sends the growing batch after each instance. Here only the last is sent: right after it
	// connects, the SDK repeats its cached batch in the background, which can overtake a newer one.
	batch := vo.BatchRegisterInstanceParam{GroupName: group, ServiceName: env.Name}
	for _, port := range []uint64{env.Port, env.Port + 1} {
		self := instance(env.Name, port)
		self.Metadata = map[string]string{
			"id":              fmt.Sprintf("%s:%d", self.Ip, port),
			"dubbo.endpoints": fmt.Sprintf(`[{"port":%d,"protocol":"tri"}]`, port),
		}
		batch.Instances = append(batch.Instances, self)
	}
	driver.ExitOn(accepted(names.BatchRegisterInstance(batch)))
	driver.Say("registered", group, env.Name)
	names.watch(env.Name + "-peer")
	configs := newConfigs(env)
	configs.follow("dubbo", env.Name+".configurators")
	return driver.Checks{
		"batch registration": func() error { return names.finds(env.Name, batch.Instances...) },
		"interface registry": func() error { return interfaceRegistry(names, env.Port) },
		"service mapping":    func() error { return configs.compareAndSet("mapping", dubboInterface) },
		"metadata report":    func() error { return metadataReport(configs, env.Name) },
		"keys of a group":    func() error { return keysOfGroup(configs, env.Name) },
	}
}

// interfaceRegistry registers and deregisters a Dubbo interface provider. The final, empty instance
// list must also be pushed.
func interfaceRegistry(names naming, port uint64) error {
	service := "providers:" + dubboInterface + "::"
	provider := instance(service, port)
	provider.Metadata = map[string]string{"category": "providers", "protocol": "tri", "path": "/" + dubboInterface, "methods": "Greet"}
	if err := accepted(names.RegisterInstance(provider)); err != nil {
		return err
	}
	return errors.Join(
		names.finds(service, provider),
		names.lists(service),
		accepted(names.DeregisterInstance(vo.DeregisterInstanceParam{
			GroupName: group, ServiceName: service, Ip: provider.Ip, Port: port, Ephemeral: true,
		})),
		names.finds(service),
	)
}

// metadataReport stores a revision under both of dubbo-go's keys, lists the revisions and removes it.
func metadataReport(c configs, app string) error {
	revision := rand.Text()
	content := fmt.Sprintf(`{"app":%q,"revision":%q}`, app, revision)
	primary := vo.ConfigParam{Group: revision, DataId: app, Content: content}
	legacy := vo.ConfigParam{Group: group, DataId: app + ":" + revision, Content: content}
	if err := errors.Join(accepted(c.PublishConfig(primary)), accepted(c.PublishConfig(legacy))); err != nil {
		return err
	}
	return errors.Join(
		c.reads(revision, app, content),
		c.finds(vo.SearchConfigParam{Search: "accurate", DataId: app, PageNo: 1, PageSize: 500}, primary),
		accepted(c.DeleteConfig(primary)),
		accepted(c.DeleteConfig(legacy)),
		c.reads(revision, app, ""),
	)
}

func keysOfGroup(c configs, app string) error {
	config := vo.ConfigParam{Group: "dubbo", DataId: app + ".properties", Content: "key=" + rand.Text()}
	if err := accepted(c.PublishConfig(config)); err != nil {
		return err
	}
	return c.finds(vo.SearchConfigParam{Search: "accurate", Group: config.Group, PageNo: 1, PageSize: 9999}, config)
}
