package orders

import (
	"os"
	"testing"

	"github.com/nacos-group/nacos-sdk-go/v2/clients"
	"github.com/nacos-group/nacos-sdk-go/v2/common/constant"
	"github.com/nacos-group/nacos-sdk-go/v2/vo"

	"github.com/pharos-registry/pharos/cmd/pharostest"
)

func TestGreeting(t *testing.T) {
	server := pharostest.Start(t, pharostest.Configs("testdata/configs"))
	configs, err := clients.NewConfigClient(vo.NacosClientParam{
		ServerConfigs: []constant.ServerConfig{{IpAddr: server.Host, Port: server.Port}},
		ClientConfig:  &constant.ClientConfig{CacheDir: t.TempDir(), LogDir: os.TempDir()},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer configs.CloseClient()

	content, err := configs.GetConfig(vo.ConfigParam{DataId: "orders.properties"})
	if content != "greeting=hello\n" {
		t.Errorf("got %q, %v", content, err)
	}
}
