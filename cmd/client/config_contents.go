package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"

	"golang.org/x/sync/errgroup"
)

// ReadConfigs reads the first of several configs of one namespace in one request, and returns at least one. It
// returns the zero Config for a config that does not exist. If masked is set, a server that masks secrets does so
// even for a user who may reveal them.
func (c *Client) ReadConfigs(ctx context.Context, keys []ConfigKey, masked bool) ([]Config, error) {
	const maxNames, maxQueryBytes = 200, 6 << 10 // proxies commonly limit a request line to 8 KiB
	var names [][2]string
	size := 0
	for _, k := range keys[:min(len(keys), maxNames)] {
		size += len(url.QueryEscape(`["` + k.Group + `","` + k.DataID + `"],`))
		if size > maxQueryBytes && len(names) > 0 {
			break
		}
		names = append(names, [2]string{k.Group, k.DataID})
	}
	text, err := json.Marshal(names)
	if err != nil {
		return nil, err
	}
	params := url.Values{"namespaceId": {keys[0].Namespace}, "names": {string(text)}, "masked": {strconv.FormatBool(masked)}}
	all, err := Do[[]Config](ctx, c, http.MethodGet, extPath+"/config/contents", params)
	switch {
	case errors.Is(err, ErrNotFound): // Nacos lacks the endpoint
		return c.readSeparately(ctx, keys[:len(names)], masked)
	case err == nil && (len(all) == 0 || len(all) > len(names)):
		return nil, fmt.Errorf("the server returned %d configs for %d names", len(all), len(names))
	}
	return all, err
}

// readSeparately is ReadConfigs with one request for each config.
func (c *Client) readSeparately(ctx context.Context, keys []ConfigKey, masked bool) ([]Config, error) {
	const maxConcurrent = 8
	all := make([]Config, len(keys))
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(maxConcurrent)
	for i, k := range keys {
		g.Go(func() (err error) {
			params := k.params()
			params.Set("masked", strconv.FormatBool(masked))
			all[i], err = Do[Config](ctx, c, http.MethodGet, configPath, params)
			return err
		})
	}
	return all, g.Wait()
}
