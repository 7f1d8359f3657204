package main

import (
	"crypto/md5"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/nacos-group/nacos-sdk-go/v2/clients"
	"github.com/nacos-group/nacos-sdk-go/v2/clients/config_client"
	"github.com/nacos-group/nacos-sdk-go/v2/common/constant"
	"github.com/nacos-group/nacos-sdk-go/v2/model"
	"github.com/nacos-group/nacos-sdk-go/v2/vo"

	"github.com/pharos-registry/pharos/test/integrations/go/sdk/driver"
)

type configs struct{ config_client.IConfigClient }

func newConfigs(env driver.Env) configs {
	return configs{driver.Must(clients.NewConfigClient(settings(env, constant.ClientConfig{})))}
}

// get returns the content of a config, or "" if the config is missing. Like dubbo-go, it detects a
// missing config by the error message.
func (c configs) get(group, dataID string) (string, error) {
	content, err := c.GetConfig(vo.ConfigParam{Group: group, DataId: dataID})
	if err != nil && strings.Contains(err.Error(), "config data not exist") {
		return "", nil
	}
	return content, err
}

func (c configs) follow(group, dataID string) {
	driver.Say("listening", group, dataID)
	if content := driver.Must(c.get(group, dataID)); content != "" {
		driver.Say("config", content)
	}
	driver.ExitOn(c.ListenConfig(vo.ConfigParam{
		Group: group, DataId: dataID,
		OnChange: func(_, _, _, content string) { driver.Say("config", content) },
	}))
}

func (c configs) reads(group, dataID, want string) error {
	return driver.Eventually(func() error {
		got, err := c.get(group, dataID)
		if err == nil && got != want {
			return fmt.Errorf("%s is %q, want %q", dataID, got, want)
		}
		return err
	})
}

// compareAndSet checks that a write with a stale MD5 is rejected. It uses random content, because
// the SDK falls back to its local snapshot when a read fails.
func (c configs) compareAndSet(group, dataID string) error {
	config := vo.ConfigParam{Group: group, DataId: dataID, Content: rand.Text()}
	if err := accepted(c.PublishConfig(config)); err != nil {
		return err
	}
	config.CasMd5 = fmt.Sprintf("%x", md5.Sum([]byte(config.Content)))
	loser := config
	config.Content += ",winner"
	loser.Content += ",loser"
	if err := accepted(c.PublishConfig(config)); err != nil {
		return err
	}
	if accepted(c.PublishConfig(loser)) == nil {
		return errors.New("a write with a stale MD5 was accepted")
	}
	return c.reads(group, dataID, config.Content)
}

func (c configs) finds(search vo.SearchConfigParam, want vo.ConfigParam) error {
	return driver.Eventually(func() error {
		page, err := c.SearchConfig(search)
		if err == nil && !slices.ContainsFunc(page.PageItems, func(item model.ConfigItem) bool {
			return item.Group == want.Group && item.DataId == want.DataId && item.Content == want.Content
		}) {
			return fmt.Errorf("search %+v found %+v, want %s with %q", search, page.PageItems, want.DataId, want.Content)
		}
		return err
	})
}
