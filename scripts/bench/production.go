package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"
)

// production measures a mix of 1.x and gRPC requests on three nodes and MariaDB, with authentication
// enforced.
func (b *bench) production(ctx context.Context) error {
	sized := *b
	sized.n = b.size(2000)
	b = &sized
	op := b.dataset().productionMix(b.conns)
	b.printf("\nThree nodes on MariaDB, with authentication enforced. Each protocol has %s CPU time and SQL statements are per request.", b.describeMethod())
	b.table("mixed 1.x and gRPC requests", "requests/s", "CPU µs of the nodes", "of the database", "total", "÷ release", "SQL statements", "p99 ms", "memory of the nodes, MB")
	var c *comparison
	err := compare(ctx, b.versions(), b.startProduction, func(l deploymentSet) (err error) {
		c, err = b.measureOperation(ctx, l, op, true)
		return err
	})
	if err != nil {
		return err
	}
	for _, p := range c.kinds {
		b.productionRow(p, &c.results)
	}
	if b.nacosDir != "" {
		err = b.reportNacosCluster(b.measureNacosCluster(ctx, op))
	}
	b.printf("\nLatency was measured at %s requests per second.", formatNumber(c.rate))
	return err
}

func (b *bench) productionRow(p serverKind, r *results) {
	ratio := ""
	if p == kindPharos && b.release != "" {
		ratio = atMost(r.median(p, totalCPU)/r.median(kindRelease, totalCPU), regressionGoal)
	}
	b.row(p, r.median(p, perSecond), r.median(p, serverCPU), r.median(p, databaseCPU), r.median(p, totalCPU), ratio,
		r.median(p, statements), r.median(p, latency), r.median(p, residentMB))
}

// measureNacosCluster runs Nacos alone, because even idle JVMs would add to the latency of the other
// servers.
func (b *bench) measureNacosCluster(ctx context.Context, op *operation) *resultRow {
	c := b.newComparison(op)
	err := compare(ctx, []serverKind{kindNacos}, b.startProduction, func(l deploymentSet) error {
		if err := c.prepare(ctx, l); err != nil || c.nacos.unstable {
			return err
		}
		return c.saturate(ctx)
	})
	c.nacos.err = errors.Join(err, c.nacos.err)
	return &c.resultRow
}

// reportNacosCluster prints the figures of Nacos if its JVMs became stable, and returns its failure.
func (b *bench) reportNacosCluster(r *resultRow) error {
	switch {
	case r.nacos.err != nil:
		b.printf("\nNacos failed, so it has no figures.")
	case r.nacos.unstable:
		b.printf("\nThe JVMs of Nacos did not stabilize within %v, so it has no figures. Increase `-warmup`, or use more cores.", b.warmup)
	default:
		b.productionRow(kindNacos, &r.results)
		b.printf("\nEach Nacos node has a 2 GB heap. Its CPU time excludes the JIT compiler and the background work of an idle cluster.")
	}
	return r.nacos.err
}

// startProduction starts three nodes on MariaDB that enforce authentication, and publishes the test
// configs.
func (b *bench) startProduction(ctx context.Context, p serverKind) (_ *deployment, err error) {
	c, err := b.withArgs(authOnArgs).startOnMariaDB(ctx, p)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			c.close()
		}
	}()
	// Nacos allows gRPC listen requests only with a permission for the whole namespace.
	if c.token, err = createUser(ctx, c.nodes[0], ":*:*"); err != nil {
		return nil, err
	}
	seed := b.dataset().configSeed()
	for _, t := range c.nodes {
		// Nacos caches permissions, so a node may deny the new user at first.
		err := retry(ctx, func() error { return callOnce(ctx, t.host, seed.httpRequest(t.host, c.token, 0)) })
		if err = errors.Join(err, checkAuthEnforced(ctx, t)); err != nil {
			return nil, fmt.Errorf("%s: %w", t.name, err)
		}
	}
	t, err := b.newWorkload(ctx, c, seed, 2*int(b.dataset()))
	if err != nil {
		return nil, err
	}
	return c, t.sendOnce(ctx)
}

// retry calls try until it succeeds, for at most a minute, and returns its last error.
func retry(ctx context.Context, try func() error) error {
	for start := time.Now(); ; {
		if err := try(); err == nil || time.Since(start) > time.Minute || !pause(ctx, 200*time.Millisecond) {
			return err
		}
	}
}

// productionMix returns the load of the production benchmark. Each client sends every kind of request,
// so the proportions do not depend on a server's speed. A client changes its own config and gRPC
// instance, and watches those of other clients, so these writes cause pushes.
func (p dataset) productionMix(clients int) *operation {
	config := func(i int) string { return p.writeConfigID(i % clients) }
	service := func(i int) string { return "app-" + strconv.Itoa(i%clients/instancesPerService) }
	httpPublish, grpcPublish, register, listen := p.httpPublish(), p.grpcPublish(), p.grpcRegister(), p.grpcListen()
	httpPublish.text = func(i int) string {
		return "group=DEFAULT_GROUP&dataId=" + config(i) + "&content=" + kilobyte() + "http"
	}
	grpcPublish.text = func(i int) string { return publishBody(config(i), kilobyte()+"grpc") }
	register.text = func(i int) string { return registerBody(service(i), i%clients, `"v":"`+strconv.Itoa(i)+`"`) }
	listen.text, listen.want = func(i int) string { return listenBody(config(i+1), "stale") }, "written-"
	subscribe := &operation{title: "gRPC subscribe", kind: "SubscribeServiceRequest", text: func(i int) string {
		return namingBody(service(i+instancesPerService), `"subscribe":true,"clusters":""`)
	}}
	op := &operation{name: "production", title: "mixed requests", naming: true}
	add := func(percent int, parts ...*operation) { op.mix = append(op.mix, slices.Repeat(parts, percent)...) }
	add(25, p.httpBeat(), grpcHealth())
	add(10, p.httpList())
	add(6, p.httpRead(), p.grpcRead(), p.httpListen(), listen)
	add(5, p.grpcList(), subscribe)
	add(2, p.httpRegister(), register)
	add(1, httpPublish, grpcPublish)
	return op
}

// requestsOf calls add for each request of one connection, with the request's operation and index. A
// plain operation has n requests on all connections together.
func (op *operation) requestsOf(conn, conns, n int, add func(*operation, int)) {
	if op.mix == nil {
		for i := conn; i < n; i += conns {
			add(op, i)
		}
		return
	}
	// Each connection has its own order, which is the same for every server.
	order := rand.New(rand.NewPCG(uint64(conn), 0)).Perm(len(op.mix))
	sent := make(map[*operation]int)
	for sent[op.mix[0]]*conns < n {
		for _, k := range order {
			part := op.mix[k]
			add(part, sent[part]*conns+conn)
			sent[part]++
		}
	}
}
