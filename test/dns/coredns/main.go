// Command coredns is CoreDNS with the plugins that tests and the benchmark use. All of its
// plugins would take many minutes to build.
package main

import (
	"github.com/coredns/coredns/coremain"
	_ "github.com/coredns/coredns/plugin/bind"
	_ "github.com/coredns/coredns/plugin/forward"
	_ "github.com/coredns/coredns/plugin/hosts"
)

func main() { coremain.Run() }
