// Package driver reads the harness's environment variables and implements its line protocol.
package driver

import (
	"bufio"
	"context"
	"fmt"
	"net/netip"
	"os"
	"runtime/debug"
	"strconv"
	"strings"
	"time"
)

// Env holds the settings that the harness passes to a driver.
type Env struct {
	Name, Username, Password, Work string
	Port                           uint64
	Servers                        []netip.AddrPort
}

// Checks maps names to product-specific checks. Each check must be repeatable.
type Checks map[string]func() error

// Run reports the linked version of the module sdk and calls start. It then runs the returned
// checks on request until standard input is closed.
func Run(sdk string, start func(Env) Checks) {
	env := Env{
		Name: os.Getenv("NAME"), Work: os.Getenv("WORK"),
		Username: os.Getenv("NACOS_USERNAME"), Password: os.Getenv("NACOS_PASSWORD"),
		Port: Must(strconv.ParseUint(os.Getenv("PORT"), 10, 16)),
	}
	for addr := range strings.SplitSeq(os.Getenv("NACOS_ADDR"), ",") {
		env.Servers = append(env.Servers, Must(netip.ParseAddrPort(addr)))
	}
	if build, ok := debug.ReadBuildInfo(); ok {
		for _, module := range build.Deps {
			if module.Path == sdk {
				Say("version", "nacos-sdk-go", strings.TrimPrefix(module.Version, "v"))
			}
		}
	}
	checks := start(env)
	Say("ready")
	for in := bufio.NewScanner(os.Stdin); in.Scan(); {
		if in.Text() == "check" {
			checks.run()
		}
	}
}

func (c Checks) run() {
	for name, check := range c {
		if err := check(); err != nil {
			Say("failed", name+":", strings.ReplaceAll(err.Error(), "\n", " "))
		} else {
			Say("ok", name)
		}
	}
}

// Say prints one protocol line for the harness.
func Say(words ...string) {
	Must(fmt.Fprintln(os.Stdout, "@", strings.Join(words, " ")))
}

// Eventually retries read until it succeeds. It returns the last error shortly before the harness
// would time out.
func Eventually(read func() error) error {
	ctx, cancel := context.WithTimeout(context.Background(), 100*time.Second)
	defer cancel()
	// The SDK allows five reads of a config per second.
	for tick := time.Tick(250 * time.Millisecond); ; <-tick {
		if err := read(); err == nil || ctx.Err() != nil {
			return err
		}
	}
}

// Must returns value, or exits on an error.
func Must[T any](value T, err error) T {
	ExitOn(err)
	return value
}

// ExitOn exits if there is an error.
func ExitOn(err error) {
	if err != nil {
		Log(err)
		os.Exit(1)
	}
}

// Log writes an error to the log of the driver.
func Log(err error) {
	fmt.Fprintln(os.Stderr, err)
}
