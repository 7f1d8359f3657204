package main

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nacos-group/nacos-sdk-go/v2/clients"
	"github.com/nacos-group/nacos-sdk-go/v2/clients/naming_client"
	"github.com/nacos-group/nacos-sdk-go/v2/common/constant"
	"github.com/nacos-group/nacos-sdk-go/v2/model"
	"github.com/nacos-group/nacos-sdk-go/v2/vo"

	"github.com/pharos-registry/pharos/test/integrations/go/sdk/driver"
)

type naming struct{ naming_client.INamingClient }

func newNaming(env driver.Env, own constant.ClientConfig) naming {
	return naming{driver.Must(clients.NewNamingClient(settings(env, own)))}
}

func instance(service string, port uint64) vo.RegisterInstanceParam {
	return vo.RegisterInstanceParam{
		GroupName: group, ServiceName: service, Ip: "127.0.0.1", Port: port,
		Weight: 1, Enable: true, Healthy: true, Ephemeral: true,
	}
}

// accepted converts the SDK's two ways of reporting a failed write into a single error.
func accepted(ok bool, err error) error {
	if err == nil && !ok {
		return errors.New("write refused")
	}
	return err
}

func ports(instances []model.Instance) string {
	var numbers []uint64
	for _, in := range instances {
		numbers = append(numbers, in.Port)
	}
	slices.Sort(numbers)
	var words []string
	for _, number := range numbers {
		words = append(words, strconv.FormatUint(number, 10))
	}
	return strings.Join(words, ",")
}

func report(instances []model.Instance, err error) {
	if err != nil {
		driver.Log(err)
		return
	}
	driver.Say("instances", ports(instances))
}

func (n naming) announce(self vo.RegisterInstanceParam) {
	driver.ExitOn(accepted(n.RegisterInstance(self)))
	driver.Say("registered", group, self.ServiceName)
}

func (n naming) watch(service string) {
	driver.Say("watching", group, service)
	driver.ExitOn(n.Subscribe(&vo.SubscribeParam{GroupName: group, ServiceName: service, SubscribeCallback: report}))
}

// poll reports a service's instances by polling the SDK's cache, which pushes keep up to date. It
// registers no callback.
func (n naming) poll(service string) {
	driver.Say("watching", group, service)
	query := vo.SelectInstancesParam{GroupName: group, ServiceName: service, Clusters: []string{cluster}, HealthyOnly: true}
	go func() {
		var last string
		for range time.Tick(500 * time.Millisecond) {
			instances, err := n.SelectInstances(query)
			if now := ports(instances); now != last {
				last = now
				report(instances, err)
			}
		}
	}()
}

// finds waits until the service has exactly the instances in want, which must be sorted by port.
func (n naming) finds(service string, want ...vo.RegisterInstanceParam) error {
	return driver.Eventually(func() error {
		got, err := n.SelectAllInstances(vo.SelectAllInstancesParam{GroupName: group, ServiceName: service})
		if err != nil {
			return err
		}
		got = slices.SortedFunc(slices.Values(got), func(a, b model.Instance) int { return int(a.Port) - int(b.Port) })
		if !slices.EqualFunc(got, want, same) {
			return fmt.Errorf("%s has %+v, want %+v", service, got, want)
		}
		return nil
	})
}

// same reports whether got matches want. Null metadata does not match, because Kratos writes to the
// map that it receives.
func same(got model.Instance, want vo.RegisterInstanceParam) bool {
	return got.Healthy && got.Enable && got.Port == want.Port && got.Weight == want.Weight &&
		got.Metadata != nil && maps.Equal(got.Metadata, want.Metadata)
}

func (n naming) lists(service string) error {
	return driver.Eventually(func() error {
		list, err := n.GetAllServicesInfo(vo.GetAllServiceInfoParam{GroupName: group, PageNo: 1, PageSize: math.MaxInt32})
		if err == nil && !slices.Contains(list.Doms, service) {
			return fmt.Errorf("%s is not in %v", service, list.Doms)
		}
		return err
	})
}
