package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/test/support/wait"
)

// bulkTimeout is the request timeout of the memory benchmarks, in which an export can reach a
// gigabyte.
const bulkTimeout = 20 * time.Minute

var errImport = errors.New("not all configs were imported")

// storageMemory checks that a server's memory does not grow with the amount of stored data.
func (b *bench) storageMemory(ctx context.Context) error {
	b.table("peak memory (VmHWM), MB", "published", "started", "read, searched and exported", "imported elsewhere")
	return errors.Join(
		b.measureStorage(ctx, b.size(100_000), 1<<10, 400, 400),
		b.measureStorage(ctx, min(b.size(10_000), 10_000), 100<<10, 400, 400),
		b.measureStorage(ctx, min(b.size(120), 120), 1<<20, 300, 120),
	)
}

// measureStorage prints the table row for n configs of size bytes each. The goals are in MB.
func (b *bench) measureStorage(ctx context.Context, n, size int, goal, startupGoal float64) error {
	own := *b
	own.base, own.args = "", b.args+" --set pharos.limits.upload=2GB"
	first, err := own.open(ctx)
	if err != nil {
		return err
	}
	defer first.stop()
	if err := sendLimited(ctx, first.host, 8, n, func(i int) []byte { return sizedPublish(first.host, i, size) }); err != nil {
		return fmt.Errorf("publish: %w", err)
	}
	published := first.peak()
	t, err := first.restart(ctx)
	if err != nil {
		return err
	}
	defer t.stop()
	started := t.peak()
	archive, err := readAll(ctx, t.host, n)
	if err != nil {
		return err
	}
	other, err := own.open(ctx)
	if err != nil {
		return err
	}
	defer other.stop()
	response, err := callSlow(ctx, other.host, importRequest(other.host, "", archive))
	if err != nil || !bytes.Contains(response, fmt.Appendf(nil, `"succCount":%d`, n)) {
		return errors.Join(err, fmt.Errorf("%w: %.200s", errImport, response))
	}
	b.row(fmt.Sprintf("%s configs of %s KB", thousands(n), thousands(size>>10)),
		atMost(published, goal), atMost(started, startupGoal), atMost(t.peak(), goal), atMost(other.peak(), goal))
	return nil
}

// readAll reads every config, runs searches, and returns an export archive.
func readAll(ctx context.Context, host string, n int) (archive []byte, err error) {
	if err := sendLimited(ctx, host, 8, n, func(i int) []byte { return query(host, http.MethodGet, "/v1/cs/configs", sizedKey(i)) }); err != nil {
		return nil, fmt.Errorf("read: %w", err)
	}
	for _, q := range []url.Values{
		{"search": {"blur"}, "dataId": {""}, "group": {""}, "pageNo": {"1"}, "pageSize": {"10"}},
		{"search": {"blur"}, "dataId": {""}, "group": {""}, "pageNo": {"1"}, "pageSize": {"100"}}, // the server may reject this as too large
		{"exportV2": {"true"}, "tenant": {""}, "group": {""}, "dataId": {""}, "appName": {""}, "ids": {""}},
	} {
		if archive, err = callSlow(ctx, host, query(host, http.MethodGet, "/v1/cs/configs", q)); err != nil {
			return nil, fmt.Errorf("%s: %w", q.Encode(), err)
		}
	}
	return archive, nil
}

// raftLogMemory checks that the Raft log's memory is bounded, both on the nodes that accept large
// publishes and on a node that missed them all.
func (b *bench) raftLogMemory(ctx context.Context) error {
	nodes, stop, err := b.openCluster(ctx)
	if err != nil {
		return err
	}
	defer stop()
	nodes[2].stop()
	n, host := b.size(500), nodes[0].host
	// The stopped node may have been the leader.
	if err := wait.Poll(ctx, func() error { return callOnce(ctx, host, sizedPublish(host, 0, 1)) }); err != nil {
		return err
	}
	if err := sendLimited(ctx, host, 4, n, func(i int) []byte { return sizedPublish(host, i, 1<<20) }); err != nil {
		return fmt.Errorf("publish: %w", err)
	}
	back, err := nodes[2].restart(ctx)
	if err != nil {
		return err
	}
	defer back.stop()
	last := query(back.host, http.MethodGet, "/v1/cs/configs", sizedKey(n-1))
	if err := wait.Poll(ctx, func() error { return callOnce(ctx, back.host, last) }); err != nil {
		return err
	}
	b.row("peak memory of a node of a cluster under "+thousands(n)+" publishes of 1 MB, MB", atMost(max(nodes[0].peak(), nodes[1].peak()), 200))
	b.row("of a node that missed them, until it has caught up, MB", atMost(back.peak(), 150))
	return nil
}

func sizedKey(i int) url.Values {
	return url.Values{"dataId": {"sized-" + strconv.Itoa(i)}, "group": {"G"}}
}

// sizedPublish returns a request that publishes config i with distinct content of size bytes.
func sizedPublish(host string, i, size int) []byte {
	form, line := sizedKey(i), fmt.Sprintf("key.%d = some value of it\n", i)
	form.Set("content", strings.Repeat(line, size/len(line)+1)[:size])
	return post(host, "/v1/cs/configs", form)
}

// sendLimited is like sendAll, but uses only conns connections, because requests in flight add to
// the server's memory.
func sendLimited(ctx context.Context, host string, conns, n int, request func(i int) []byte) error {
	errs := make([]error, conns)
	var wg sync.WaitGroup
	for c := range conns {
		wg.Go(func() {
			w, err := dial(ctx, host)
			errs[c] = err
			if err != nil {
				return
			}
			defer w.close()
			for i := c; i < n && errs[c] == nil && ctx.Err() == nil; i += conns {
				errs[c] = w.callOK(request(i))
			}
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

// callSlow sends one long-running request on a new connection, and returns the response body
// regardless of the status.
func callSlow(ctx context.Context, host string, request []byte) ([]byte, error) {
	w, err := dial(ctx, host)
	if err != nil {
		return nil, err
	}
	defer w.close()
	defer context.AfterFunc(ctx, w.close)()
	_, body, err := w.call(request, bulkTimeout)
	return body, err
}

// importRequest returns a request that imports an archive into a namespace.
func importRequest(host, namespace string, archive []byte) []byte {
	return uploadRequest(host, "/nacos/v1/cs/configs?import=true&namespace="+namespace, archive)
}

// uploadRequest returns a POST request with an archive in the form field "file".
func uploadRequest(host, path string, archive []byte, headers ...string) []byte {
	const boundary = "the-boundary-of-the-bench"
	body := fmt.Appendf(nil, "--%s\r\nContent-Disposition: form-data; name=\"file\"; filename=\"configs.zip\"\r\n\r\n%s\r\n--%[1]s--\r\n", boundary, archive)
	headers = append(headers, "Host: "+host, "Content-Type: multipart/form-data; boundary="+boundary)
	return fmt.Appendf(nil, "POST %s HTTP/1.1\r\n%s\r\nContent-Length: %d\r\n\r\n%s", path, strings.Join(headers, "\r\n"), len(body), body)
}
