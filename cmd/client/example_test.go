package client_test

import (
	"context"
	"errors"
	"fmt"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/cmd/pharostest"
)

// Passing the MD5 of the version that was read keeps a write from overwriting a concurrent change.
func ExampleClient_PublishConfig() {
	ctx := context.Background()
	server, err := pharostest.New(ctx)
	check(err)
	defer func() { check(server.Close()) }()
	c, err := client.New(client.Options{Server: server.URL})
	check(err)

	key := client.ConfigKey{Group: "DEFAULT_GROUP", DataID: "orders.properties"}
	check(c.PublishConfig(ctx, client.Config{ConfigKey: key, Content: "limit=10"}, ""))
	read, err := c.Config(ctx, key)
	check(err)
	fmt.Println(read.Content)

	check(c.PublishConfig(ctx, client.Config{ConfigKey: key, Content: "limit=20"}, read.MD5))
	err = c.PublishConfig(ctx, client.Config{ConfigKey: key, Content: "limit=30"}, read.MD5)
	fmt.Println("conflict:", errors.Is(err, client.ErrConflict))
	// Output:
	// limit=10
	// conflict: true
}

func ExampleSDK_Register() {
	ctx := context.Background()
	server, err := pharostest.New(ctx)
	check(err)
	defer func() { check(server.Close()) }()
	c, err := client.New(client.Options{Server: server.URL})
	check(err)

	orders := client.ServiceKey{Name: "orders"}
	check(c.SDK().Register(ctx, orders, client.Instance{IP: "127.0.0.1", Port: 9090, Weight: 1}))
	instances, err := c.Instances(ctx, orders, "")
	check(err)
	for _, instance := range instances {
		fmt.Println(instance.IP, instance.Port, instance.Healthy)
	}
	// Output: 127.0.0.1 9090 true
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}
