// Command proxy runs package roundrobin for the browser tests. Each argument describes one port:
//
//	proxy http,0.0.0.0:8848,127.0.0.1:8001,127.0.0.1:8002 tcp,0.0.0.0:9848,127.0.0.1:9001,127.0.0.1:9002
//
// It prints "ready" when all ports are open, and exits when its standard input is closed.
package main

import (
	"context"
	"fmt"
	"io"
	"net/netip"
	"os"
	"strings"

	"github.com/pharos-registry/pharos/test/support/roundrobin"
)

func main() {
	for _, arg := range os.Args[1:] {
		if err := start(arg); err != nil {
			_, _ = fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
	}
	_, _ = fmt.Fprintln(os.Stdout, "ready")
	_, _ = io.Copy(io.Discard, os.Stdin)
}

func start(arg string) error {
	fields := strings.Split(arg, ",")
	if len(fields) < 3 {
		return fmt.Errorf("invalid argument %q (usage: proxy PROTOCOL,ADDRESS,NODE,NODE)", arg)
	}
	var nodes []netip.AddrPort
	for _, field := range fields[2:] {
		node, err := netip.ParseAddrPort(field)
		if err != nil {
			return fmt.Errorf("invalid node %q: %w", field, err)
		}
		nodes = append(nodes, node)
	}
	_, err := roundrobin.Start(context.Background(), roundrobin.Protocol(fields[0]), fields[1], nodes)
	return err
}
