package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"time"
)

// failover kills the leader several times, and returns the milliseconds from each kill until a
// publish succeeds on another node.
func (b *bench) failover(ctx context.Context, nodes []*target) (took []float64, err error) {
	write := b.dataset().httpPublish()
	for i := range 2*b.rounds - 1 {
		old, err := findLeader(ctx, nodes)
		if err != nil {
			return nil, err
		}
		other := nodes[(old+1+i%2)%clusterSize]
		if _, err := other.pollUntil(ctx, time.Now(), write.httpRequest(other.host, "", 2*i), write.want); err != nil {
			return nil, fmt.Errorf("before the kill: %w", err)
		}
		start := time.Now()
		nodes[old].kill()
		d, err := other.pollUntil(ctx, start, write.httpRequest(other.host, "", 2*i+1), write.want)
		if err != nil {
			return nil, fmt.Errorf("after the kill: %w", err)
		}
		took = append(took, milliseconds(d))
		back, err := nodes[old].restart(ctx)
		if err != nil {
			return nil, err
		}
		nodes[old] = back
	}
	return took, nil
}

// findLeader waits until the first node reports a leader, and returns the leader's index.
func findLeader(ctx context.Context, nodes []*target) (int, error) {
	w, err := dial(ctx, nodes[0].host)
	if err != nil {
		return 0, err
	}
	defer w.close()
	leading := regexp.MustCompile(`"leader":\s*\\*"[0-9.]+:(\d+)`)
	for start := time.Now(); time.Since(start) < readyTimeout && pause(ctx, 100*time.Millisecond); {
		body, err := w.fetch(query(nodes[0].host, http.MethodGet, "/v1/core/cluster/nodes", nil))
		if err != nil {
			return 0, fmt.Errorf("the members: %w", err)
		}
		m := leading.FindSubmatch(body)
		if i := slices.IndexFunc(nodes, func(t *target) bool { return m != nil && string(m[1]) == strconv.Itoa(t.port-1000) }); i >= 0 {
			return i, nil
		}
	}
	return 0, errors.New("the cluster has no leader")
}
