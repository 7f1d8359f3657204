package orders

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime/pprof"
	"strings"
	"sync"
	"testing"

	"github.com/nacos-group/nacos-sdk-go/v2/clients"
	"github.com/nacos-group/nacos-sdk-go/v2/common/constant"
	"github.com/nacos-group/nacos-sdk-go/v2/vo"

	"github.com/pharos-registry/pharos/cmd/pharostest"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// All twenty servers run at the same time, regardless of the -parallel flag.
func TestTwentyServers(t *testing.T) {
	const count = 20
	var started, finished sync.WaitGroup
	started.Add(count)
	for i := range uint64(count) {
		finished.Go(func() {
			arrive := sync.OnceFunc(started.Done)
			defer arrive()
			t.Run(fmt.Sprint(i), func(t *testing.T) {
				server := pharostest.Start(t)
				arrive()
				started.Wait()
				useSDK(t, server, 9000+i)
			})
		})
	}
	finished.Wait()
	wait.Eventually(t, findLeak)
}

// useSDK writes id under the names that all other tests use, and expects to read only that value.
func useSDK(t *testing.T, server *pharostest.Server, id uint64) {
	must := func(_ bool, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	settings := vo.NacosClientParam{
		ServerConfigs: []constant.ServerConfig{{IpAddr: server.Host, Port: server.Port}},
		// The SDK can write to its cache after CloseClient, which would break the cleanup of t.TempDir.
		ClientConfig: &constant.ClientConfig{CacheDir: filepath.Join(os.TempDir(), fmt.Sprint("cache-", id)), LogDir: os.TempDir(), NotLoadCacheAtStart: true},
	}
	configs, err := clients.NewConfigClient(settings)
	must(true, err)
	defer configs.CloseClient()
	naming, err := clients.NewNamingClient(settings)
	must(true, err)
	defer naming.CloseClient()

	pushed := make(chan string, 100)
	config := vo.ConfigParam{DataId: "id", Group: "DEFAULT_GROUP", Content: fmt.Sprint(id), OnChange: func(_, _, _, content string) { pushed <- content }}
	must(true, configs.ListenConfig(config))
	must(configs.PublishConfig(config))
	must(naming.RegisterInstance(vo.RegisterInstanceParam{ServiceName: "orders", Ip: "127.0.0.1", Port: id, Weight: 1, Enable: true, Healthy: true, Ephemeral: true}))
	if got := wait.Receive(t, "the config", pushed); got != config.Content {
		t.Errorf("config: got %q, want %d", got, id)
	}
	if all, err := naming.SelectAllInstances(vo.SelectAllInstancesParam{ServiceName: "orders"}); len(all) != 1 || all[0].Port != id {
		t.Errorf("instances: got %v (%v), want only port %d", all, err, id)
	}
}

// findLeak reports a goroutine or file of a server. The SDK leaks goroutines and sockets of its own.
// The servers in this test open no grpc-go connections, so every goroutine that grpc-go creates belongs
// to the SDK.
func findLeak() error {
	var stacks strings.Builder
	if err := pprof.Lookup("goroutine").WriteTo(&stacks, 2); err != nil {
		return err
	}
	notOfServer := regexp.MustCompile(`nacos-sdk-go|lumberjack|created by google\.golang\.org/grpc|\ntesting\.`)
	for stack := range strings.SplitSeq(stacks.String(), "\n\n") {
		if !notOfServer.MatchString(stack) {
			return fmt.Errorf("leaked %s", stack)
		}
	}
	files, _ := filepath.Glob(filepath.Join(os.TempDir(), "pharos-dev-*"))
	descriptors, _ := filepath.Glob("/proc/self/fd/*")
	for _, descriptor := range descriptors {
		if target, _ := os.Readlink(descriptor); strings.Contains(target, "pharos-dev-") {
			files = append(files, target)
		}
	}
	if len(files) > 0 {
		return fmt.Errorf("leaked %v", files)
	}
	return nil
}
