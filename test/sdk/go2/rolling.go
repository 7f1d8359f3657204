package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/nacos-group/nacos-sdk-go/v2/model"
	"github.com/nacos-group/nacos-sdk-go/v2/vo"
)

const (
	servePort   = 8080
	callTimeout = 20 * time.Second
	// balancerCacheTTL imitates the cache of Spring Cloud LoadBalancer.
	balancerCacheTTL = 35 * time.Second
)

func exitOnError(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func accountFromEnv() account { return account{"orders", os.Getenv("NACOS_PASSWORD")} }

// serve runs a well-behaved provider that responds with its host name. On SIGTERM, it deregisters
// and completes the requests in flight.
func serve(svc string) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	c, err := namingClient("", accountFromEnv())
	if err != nil {
		return err
	}
	l, err := net.Listen("tcp", fmt.Sprint(":", servePort))
	if err != nil {
		return err
	}
	srv := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, os.Getenv("HOSTNAME")) })}
	go func() { _ = srv.Serve(l) }()
	in := instance(svc, servePort, nil)
	in.Ip = os.Getenv("POD_IP")
	if err := register(c, in); err != nil {
		return err
	}
	<-ctx.Done()
	_, err = c.DeregisterInstance(vo.DeregisterInstanceParam{ServiceName: svc, Ip: in.Ip, Port: in.Port, Cluster: in.ClusterName, Ephemeral: true})
	return errors.Join(err, srv.Shutdown(context.Background()))
}

// callResult is a line of output from call.
type callResult struct {
	Cached   bool   // the instance came from the balancer's cache, not directly from the SDK
	Provider string // the response
	Error    string
}

// call calls the instances of a service in turn, without retries, until its input is closed. It
// alternates between the SDK's instance list and a cached copy.
func call(svc string) error {
	c, err := namingClient("", accountFromEnv())
	if err != nil {
		return err
	}
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		os.Exit(0)
	}()
	var cached []model.Instance
	var cachedAt time.Time
	out, pace := json.NewEncoder(os.Stdout), time.NewTicker(20*time.Millisecond)
	for turn := 0; ; turn++ {
		<-pace.C
		current, _ := c.SelectInstances(vo.SelectInstancesParam{ServiceName: svc, HealthyOnly: true}) // callOne reports an empty list
		if len(cached) == 0 || time.Since(cachedAt) >= balancerCacheTTL {
			cached, cachedAt = current, time.Now()
		}
		if err := errors.Join(out.Encode(callOne(current, turn, false)), out.Encode(callOne(cached, turn, true))); err != nil {
			return err
		}
	}
}

func callOne(all []model.Instance, turn int, cached bool) callResult {
	if len(all) == 0 {
		return callResult{Cached: cached, Error: "no instance"}
	}
	in := all[turn%len(all)]
	resp, err := (&http.Client{Timeout: callTimeout}).Get(fmt.Sprint("http://", in.Ip, ":", in.Port))
	if err != nil {
		return callResult{Cached: cached, Error: err.Error()}
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return callResult{Cached: cached, Error: err.Error()}
	}
	return callResult{Cached: cached, Provider: string(body)}
}
