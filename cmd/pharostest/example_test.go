package pharostest_test

import (
	"context"
	"fmt"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/cmd/pharostest"
)

// In a test, call pharostest.Start(t) instead of New. It handles the error and closes the server.
func Example() {
	ctx := context.Background()
	server, err := pharostest.New(ctx, pharostest.Configs("testdata/configs"))
	if err != nil {
		panic(err)
	}
	defer func() { _ = server.Close() }()

	c, err := client.New(client.Options{Server: server.URL})
	if err != nil {
		panic(err)
	}
	config, err := c.Config(ctx, client.ConfigKey{Group: "DEFAULT_GROUP", DataID: "orders.properties"})
	if err != nil {
		panic(err)
	}
	fmt.Print(config.Content)
	// Output: greeting=hello
}
