// Package demo runs the sample fleet of "pharos dev --demo": the services of a small online shop.
// Each instance connects over gRPC, registers itself, subscribes to the services that it calls and
// listens to its config. The instances do not serve or send application traffic.
package demo

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"sync"

	"github.com/pharos-registry/pharos/cmd/client"
)

// Start publishes the sample data on an empty server, and returns when every instance is running.
// The fleet runs until ctx is done or stop is called. stop waits until all connections are closed.
func Start(ctx context.Context, serverURL, grpcAddress string, log *slog.Logger) (stop func(), _ error) {
	apps := shop()
	if err := publish(ctx, serverURL, apps); err != nil {
		return nil, fmt.Errorf("publish the sample data: %w", err)
	}
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	stop = func() {
		cancel()
		running.Wait()
	}
	instances := instancesOf(apps, log)
	started := make(chan error, len(instances))
	for _, in := range instances {
		var first sync.Once
		running.Go(func() {
			in.run(ctx, grpcAddress, func(err error) { first.Do(func() { started <- err }) })
		})
	}
	for range instances {
		if err := <-started; err != nil { // each request of an instance has a timeout
			stop()
			return nil, fmt.Errorf("start the sample fleet: %w", err)
		}
	}
	log.Info("sample fleet started", "services", len(apps), "instances", len(instances))
	return stop, nil
}

func instancesOf(apps []*application, log *slog.Logger) (all []*instance) {
	for appIndex, app := range apps {
		for i := range app.instances {
			in := &instance{app: app, ip: instanceIP(appIndex, i), version: "1.9"}
			if i == app.instances-1 && app.newVersion != "" {
				in.version = app.newVersion
			}
			in.log = log.With("service", app.name, "ip", in.ip)
			all = append(all, in)
		}
	}
	return all
}

// publish creates the configs, copies of them in a second namespace, and a catalog entry.
func publish(ctx context.Context, serverURL string, apps []*application) error {
	transport := new(http.Transport)
	defer transport.CloseIdleConnections()
	c, err := client.New(client.Options{Server: serverURL, HTTP: &http.Client{Transport: transport, Timeout: requestTimeout}})
	if err != nil {
		return err
	}
	staging := client.Namespace{ID: "staging", Name: "Staging"}
	if err := c.CreateNamespace(ctx, staging); err != nil {
		return err
	}
	for _, id := range []string{staging.ID, namespace} {
		for _, app := range apps {
			key := client.ConfigKey{Namespace: id, Group: group, DataID: app.dataID()}
			if err := c.PublishConfig(ctx, client.Config{ConfigKey: key, Content: app.config, Type: "yaml", App: app.name}, ""); err != nil {
				return err
			}
		}
	}
	_, err = client.Do[any](ctx, c, http.MethodPut, "/v3/admin/governance/card", url.Values{
		"serviceName": {"orders"}, "description": {"Accepts orders and tracks them until they are shipped."},
		"owner": {"shop-lead"}, "team": {"shop"}, "criticality": {"critical"},
	})
	return err
}
