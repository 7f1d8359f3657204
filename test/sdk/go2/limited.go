package main

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"sync"

	"github.com/nacos-group/nacos-sdk-go/v2/model"
	"github.com/nacos-group/nacos-sdk-go/v2/vo"
)

// limited builds a state under the rate limit, and expects version 2 of every service and config
// after a restart.
func limited(r *report) {
	var outdated sync.Map // names whose version 2 has not arrived
	r.check("start", func() (string, error) { return "", buildState(&outdated) })
	r.check("complete after restart", func() (string, error) {
		if err := r.ask("restart and change"); err != nil {
			return "", err
		}
		_, err := eventually(patience, func() (err error) {
			outdated.Range(func(name, _ any) bool {
				err = fmt.Errorf("%s is outdated", name)
				return false
			})
			return err
		})
		return "", err
	})
}

func buildState(outdated *sync.Map) error {
	size, errSize := strconv.Atoi(os.Getenv("STATE_SIZE"))
	services, errNaming := namingClient("", account{})
	configs, errConfig := configClient("", account{})
	err := errors.Join(errSize, errNaming, errConfig)
	for i := 0; i < size && err == nil; i++ {
		peer, id := fmt.Sprint("peer-", i), fmt.Sprint("config-", i)
		outdated.Store(peer, nil)
		outdated.Store(id, nil)
		err = errors.Join(
			register(services, instance(fmt.Sprint("own-", i), mine, nil)),
			services.Subscribe(&vo.SubscribeParam{ServiceName: peer, SubscribeCallback: func(all []model.Instance, _ error) {
				if hosts(all).port(2) != nil {
					outdated.Delete(peer)
				}
			}}),
			reads(configs, id, "1"),
			configs.ListenConfig(vo.ConfigParam{DataId: id, Group: group, OnChange: func(_, _, _, content string) {
				if content == "2" {
					outdated.Delete(id)
				}
			}}),
		)
	}
	return err
}
