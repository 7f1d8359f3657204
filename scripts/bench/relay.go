package main

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"time"
)

// relayed publishes with each node in turn, and measures from the answer until the next node
// serves the content.
func (b *bench) relayed(ctx context.Context, nodes []*target) error {
	var took []float64
	for i := range 10 * members * b.rounds {
		from, to := nodes[i%members], nodes[(i+1)%members]
		content := "version " + strconv.Itoa(i)
		config := url.Values{"dataId": {"relayed"}, "group": {"G"}, "content": {content}}
		if err := once(ctx, from.host, post(from.host, "/v1/cs/configs", config)); err != nil {
			return fmt.Errorf("publish: %w", err)
		}
		config.Del("content")
		d, err := to.until(ctx, time.Now(), query(to.host, "GET", "/v1/cs/configs", config), content)
		if err != nil {
			return err
		}
		took = append(took, milliseconds(d))
	}
	b.printf("\n%d publishes; from the answer until another node serves the content: p50 %.1f, worst %.1f ms", len(took), quantile(took, 0.5), slices.Max(took))
	return nil
}
