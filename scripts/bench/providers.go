package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"

	"github.com/pharos-registry/pharos/controller/rpc"
)

// providerCount is the number of clients in the Nacos report "nacos2-naming-benchmark". Each client
// registers its own services over one connection, with one instance per service.
const providerCount = 100

// providers runs the Nacos benchmark scenario with about n instances on a fresh server.
func (b *bench) providers(ctx context.Context, n int) error {
	each := servicesPerProvider(n)
	n = each * providerCount
	return b.withProviders(ctx, each, func(t *target, atTenth, atFull float64) error {
		peak := t.peak()
		r, err := b.measureIdle(ctx, t, n) // idle clients stay connected by responding to server probes
		if err != nil {
			return err
		}
		b.table(fmt.Sprintf("%d gRPC clients with %s services each", providerCount, thousands(each)), "Pharos")
		b.row("memory (RSS) at rest, bytes an instance", atMost(bytesPerInstance(r.memory, n), millionBytes))
		b.row("at its peak under load", bytesPerInstance(peak, n))
		b.row("CPU at rest, cores", atMost(r.cores, millionCores))
		b.row("a first registration among "+thousands(n/10)+", CPU µs", atTenth)
		b.row("among "+thousands(n), atFull)
		b.row("the ratio of the two", atMost(atFull/atTenth, millionGrowth))
		return nil
	})
}

func servicesPerProvider(instances int) int { return max(instances/providerCount, 20) }

// withProviders fills a fresh server, and calls report while the clients are still connected. It passes
// the CPU µs of a registration at a tenth of the size and at full size.
func (b *bench) withProviders(ctx context.Context, each int, report func(t *target, atTenth, atFull float64) error) error {
	t, err := b.open(ctx)
	if err != nil {
		return err
	}
	defer t.stop()
	clients := make([]*sdk, providerCount)
	for i := range clients {
		if clients[i], err = connect(ctx, "127.0.0.1:"+strconv.Itoa(t.port+1000), loopback(i), func(*rpc.Payload) {}); err != nil {
			return err
		}
		defer func() { _ = clients[i].conn.Close() }()
	}
	progress("million: %d clients register %s services each", providerCount, thousands(each))
	var costs []float64 // per step; the second and last are the doublings to a tenth and to full size
	from := 0
	for _, to := range []int{each / 20, each / 10, each / 2, each} {
		stopProfiles := func() {}
		if to == each && t.data != "" { // profiling would create an administrator on a -base server
			stopProfiles = b.startProfiles(ctx, "providers", profileSeconds, t.host)
		}
		cost, err := t.cost((to-from)*providerCount, func() error { return registerServices(ctx, clients, from, to) })
		stopProfiles()
		if err != nil {
			return err
		}
		costs, from = append(costs, cost.Seconds()*1e6), to
	}
	return report(t, costs[1], costs[3])
}

// registerServices makes all clients concurrently register their services in the range [from, to).
func registerServices(ctx context.Context, clients []*sdk, from, to int) error {
	const request = `{"namespace":"public","groupName":"DEFAULT_GROUP","serviceName":"s%d-%d","type":"registerInstance",` +
		`"instance":{"ip":%q,"port":80,"weight":1,"healthy":true,"enabled":true,"ephemeral":true,"clusterName":"DEFAULT","metadata":{}}}`
	errs := make([]error, len(clients))
	var wg sync.WaitGroup
	for i, s := range clients {
		wg.Go(func() {
			for j := from; j < to && errs[i] == nil && ctx.Err() == nil; j++ {
				_, errs[i] = s.call("InstanceRequest", fmt.Sprintf(request, i, j, loopback(i)))
			}
		})
	}
	wg.Wait()
	return errors.Join(append(errs, ctx.Err())...)
}
