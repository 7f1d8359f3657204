package main

import (
	"context"
	"fmt"
	"net/url"
	"strconv"
	"time"
)

// publishDelays publishes on each node in turn, and returns the milliseconds from each response
// until the next node serves the new content.
func (b *bench) publishDelays(ctx context.Context, nodes []*target) ([]float64, error) {
	var took []float64
	for i := range 10 * clusterSize * b.rounds {
		from, to := nodes[i%clusterSize], nodes[(i+1)%clusterSize]
		content := "version " + strconv.Itoa(i)
		config := url.Values{"dataId": {"relayed"}, "group": {"G"}, "content": {content}}
		if err := callOnce(ctx, from.host, post(from.host, "/v1/cs/configs", config)); err != nil {
			return nil, fmt.Errorf("publish: %w", err)
		}
		config.Del("content")
		d, err := to.pollUntil(ctx, time.Now(), query(to.host, "GET", "/v1/cs/configs", config), content)
		if err != nil {
			return nil, err
		}
		took = append(took, milliseconds(d))
	}
	return took, nil
}
