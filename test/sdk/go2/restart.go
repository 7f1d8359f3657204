package main

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/nacos-group/nacos-sdk-go/v2/clients/naming_client"
	"github.com/nacos-group/nacos-sdk-go/v2/model"
	"github.com/nacos-group/nacos-sdk-go/v2/vo"
)

const (
	restartedService = "sdk-restart"
	mortal           = 9402 // the port of the instance whose process is killed
	callEvery        = 50 * time.Millisecond
)

var goneLimit = within(25 * time.Second) // the 15 s instance timeout plus the push

// consumer looks up its provider in a loop.
type consumer struct {
	client naming_client.INamingClient

	mu             sync.Mutex // guards the following fields
	calls, without int
	first          string // describes the first failed lookup
}

// restart runs a consumer that looks up its provider every 50 ms, while all servers are repeatedly
// killed and restarted.
func restart(r *report) {
	c := &consumer{}
	var other *exec.Cmd
	var err error
	r.check("register", func() (string, error) {
		other, err = c.begin()
		return "", err
	})
	if other != nil {
		defer func() { _ = other.Wait() }()
		defer func() { _ = other.Process.Kill() }()
	}
	if err != nil {
		return
	}
	go c.call()
	rounds, err := strconv.Atoi(os.Getenv("PHAROS_RESTARTS"))
	if err != nil {
		rounds = 2
	}
	r.check("restarts", func() (string, error) {
		for i := 1; i <= rounds; i++ {
			if err := r.ask("kill all"); err != nil {
				return "", err
			}
			time.Sleep(500*time.Millisecond + time.Duration(i%3)*700*time.Millisecond)
			if i == rounds {
				_ = other.Process.Kill()
			}
			if err := r.ask("start all"); err != nil {
				return "", err
			}
			if i < rounds { // vary the next kill: before, during and after the SDKs reconnect
				time.Sleep(3*time.Second + time.Duration(i%3)*2500*time.Millisecond)
			}
		}
		return fmt.Sprintf("%d kills", rounds), nil
	})
	r.check("dead provider gone", func() (string, error) {
		took, err := c.await(goneLimit, 1)
		return fmt.Sprintf("after %d ms", took.Milliseconds()), err
	})
	r.check("never without the other one", func() (string, error) {
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.without > 0 {
			return "", fmt.Errorf("%d of %d lists, first %s", c.without, c.calls, c.first)
		}
		return fmt.Sprintf("%d lists", c.calls), nil
	})
}

// begin registers two instances. The second instance belongs to a child process, which begin
// returns.
func (c *consumer) begin() (*exec.Cmd, error) {
	provider, err := namingClient("", account{})
	if err == nil {
		err = register(provider, instance(restartedService, mine, nil))
	}
	if err != nil {
		return nil, err
	}
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	cmd := exec.Command(self, "provider", restartedService, strconv.Itoa(mortal))
	if _, err := cmd.StdinPipe(); err != nil {
		return nil, err
	}
	cmd.Stdout, cmd.Stderr = io.Discard, io.Discard
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	if c.client, err = namingClient("", account{}); err == nil {
		_, err = c.await(waitLimit, 2)
	}
	return cmd, err
}

func (c *consumer) list() ([]model.Instance, error) {
	return c.client.SelectInstances(vo.SelectInstancesParam{ServiceName: restartedService, HealthyOnly: true})
}

func (c *consumer) call() {
	began := time.Now()
	for ; ; time.Sleep(callEvery) {
		all, err := c.list()
		c.mu.Lock()
		c.calls++
		if err != nil || !slices.ContainsFunc(all, func(i model.Instance) bool { return i.Port == mine }) {
			c.without++
			if c.without == 1 {
				c.first = fmt.Sprintf("%v %v after %v", all, err, time.Since(began))
			}
		}
		c.mu.Unlock()
	}
}

// await waits until exactly n instances are listed.
func (c *consumer) await(limit time.Duration, n int) (time.Duration, error) {
	return eventually(limit, func() error {
		if all, err := c.list(); len(all) != n {
			return fmt.Errorf("listed are %v, %v", all, err)
		}
		return nil
	})
}
