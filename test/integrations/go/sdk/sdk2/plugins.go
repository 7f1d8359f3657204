package main

import (
	"github.com/nacos-group/nacos-sdk-go/v2/common/constant"
	"github.com/nacos-group/nacos-sdk-go/v2/model"
	"github.com/nacos-group/nacos-sdk-go/v2/vo"

	"github.com/pharos-registry/pharos/test/integrations/go/sdk/driver"
)

// kratos replays contrib/registry/nacos of Kratos 3.0.0. The scheme is part of a service's name,
// and a push only prompts the watcher to read the service again.
func kratos(env driver.Env) driver.Checks {
	names := newNaming(env, constant.ClientConfig{})
	self := instance(env.Name+".grpc", env.Port)
	self.ClusterName, self.Weight, self.Metadata = cluster, 100, map[string]string{"kind": "grpc", "version": ""}
	names.announce(self)

	peer := vo.GetServiceParam{GroupName: group, ServiceName: env.Name + "-peer.grpc", Clusters: []string{cluster}}
	driver.Say("watching", group, peer.ServiceName)
	pushed := make(chan struct{})
	driver.ExitOn(names.Subscribe(&vo.SubscribeParam{
		GroupName: group, ServiceName: peer.ServiceName, Clusters: peer.Clusters,
		SubscribeCallback: func([]model.Instance, error) { go func() { pushed <- struct{}{} }() },
	}))
	go func() {
		for ; ; <-pushed {
			service, err := names.GetService(peer)
			report(service.Hosts, err)
		}
	}()
	return driver.Checks{"weight and metadata": func() error { return names.finds(self.ServiceName, self) }}
}

// goZero replays zrpc/registry/nacos of zero-contrib at dc194d0. The plugin sets no cluster name,
// and its resolver uses a separate client that calls the default namespace "public".
func goZero(env driver.Env) driver.Checks {
	newNaming(env, constant.ClientConfig{}).announce(instance(env.Name+".rpc", env.Port))
	newNaming(env, constant.ClientConfig{NamespaceId: "public"}).watch(env.Name + "-peer.rpc")
	return nil
}

// hertz replays nacos/v2 of hertz-contrib/registry at 8a22033. Its resolver compares tags
// with the whole of an instance's metadata, so the server must add none.
func hertz(env driver.Env) driver.Checks {
	return cloudWeGo(env, map[string]string{"zone": "a"})
}

// kitex replays kitex-contrib's registry-nacos/v2 at e5901e0 and the limiter of config-nacos/v2 at 63d6739.
func kitex(env driver.Env) driver.Checks {
	newConfigs(env).follow(group, env.Name+".limit")
	return cloudWeGo(env, nil)
}

// cloudWeGo makes the naming calls that Hertz and Kitex have in common.
func cloudWeGo(env driver.Env, tags map[string]string) driver.Checks {
	names := newNaming(env, constant.ClientConfig{NotLoadCacheAtStart: true})
	self := instance(env.Name, env.Port)
	self.ClusterName, self.Weight, self.Metadata = cluster, 10, tags
	names.announce(self)
	names.poll(env.Name + "-peer")
	return driver.Checks{"weight and metadata": func() error { return names.finds(self.ServiceName, self) }}
}
