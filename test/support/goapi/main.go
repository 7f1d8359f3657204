// Command goapi calls every exported function of cmd/pharostest. It is never run: "make deadcode"
// analyzes only programs, and needs this one to see which code the Go API reaches.
package main

import (
	"context"

	"github.com/pharos-registry/pharos/cmd/pharostest"
)

func main() {
	pharostest.Start(nil, pharostest.Configs(""), pharostest.Namespace(""), pharostest.Bind(""))
	if s, err := pharostest.New(context.Background()); err == nil {
		_ = s.Close()
	}
}
