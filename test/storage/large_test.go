package storage

import (
	"archive/zip"
	"bytes"
	"context"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"mime/multipart"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// This test writes more config content than the server caches in memory, reads it after a restart,
// and exports and imports it. The stored benchmark in scripts/bench measures the memory use.
func TestLargeContents(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "restarts the server")
	const configs, size = 66, 1 << 20 // exceeds the size limit of a result page
	set := map[string]string{"pharos.limits.upload": "2GB", "maxContent": "4MB"}
	s := server.Start(t, server.Options{Settings: set})
	forEachConfig(t, configs, func(c client, i int) (int, string) {
		return c.publish(t.Context(), configName(i), configContent(i, size))
	}, s, "true")
	s.Restart()
	forEachConfig(t, configs, func(c client, i int) (int, string) {
		status, body := c.get(t.Context(), configName(i))
		if body != configContent(i, size) {
			return status, "another content"
		}
		return status, "true"
	}, s, "true")
	for rows, want := range map[string]int{"10": http.StatusOK, "100": http.StatusRequestEntityTooLarge} {
		q := url.Values{"search": {"blur"}, "dataId": {""}, "group": {""}, "pageNo": {"1"}, "pageSize": {rows}}
		if status, body := clientOf(s).do(t.Context(), http.MethodGet, q); status != want {
			t.Errorf("a page of %s: %d %.200s", rows, status, body)
		}
	}

	file := filepath.Join(t.TempDir(), "export.zip")
	export(t, s, file)
	other := server.Start(t, server.Options{Settings: set})
	importAll(t, other, file)
	again := filepath.Join(t.TempDir(), "again.zip")
	export(t, other, again)
	if want, got := entryChecksums(t, file), entryChecksums(t, again); len(want) != configs+1 || !maps.Equal(want, got) {
		t.Errorf("%d configs were exported, %d came back, or others", len(want)-1, len(got)-1)
	}
}

// A node must catch up after missing more large log entries than its peers cache in memory. In the
// long form, the peers have also compacted their logs. The log benchmark in scripts/bench measures
// the memory use.
func TestLargeLogEntries(t *testing.T) {
	t.Parallel()
	const size = 1 << 20
	publishes := need.Size(12, 100)
	nodes := server.StartCluster(t, 3, server.ClusterOptions{Settings: map[string]string{"maxContent": "4MB"}}).Nodes
	lagging := nodes[2]
	lagging.Stop()
	forEachConfig(t, publishes, func(_ client, i int) (int, string) {
		return clientOf(nodes[i%2]).publishWithRetry(t.Context(), configName(i), configContent(i, size))
	}, nodes[0], "true")
	lagging.Restart()
	for i := range publishes {
		wait.True(t, "the returning node has "+configName(i), func() bool {
			_, body := clientOf(lagging).get(t.Context(), configName(i))
			return body == configContent(i, size)
		})
	}
}

func configName(i int) string { return fmt.Sprintf("config-%06d", i) }

// configContent returns size bytes of content that is unique to config i.
func configContent(i, size int) string {
	line := fmt.Sprintf("key.%d = some value of it\n", i)
	return strings.Repeat(line, size/len(line)+1)[:size]
}

// forEachConfig calls do for configs 0 to n-1 from several goroutines. Each call must return status
// 200 and the body want.
func forEachConfig(t *testing.T, n int, do func(client, int) (int, string), s *server.Server, want string) {
	t.Helper()
	const workers = 8
	var wg sync.WaitGroup
	for w := range workers {
		wg.Go(func() {
			c := clientOf(s)
			for i := w; i < n; i += workers {
				if status, body := do(c, i); status != http.StatusOK || body != want {
					t.Errorf("config %d: %d %.100s", i, status, body)
					return
				}
			}
		})
	}
	wg.Wait()
}

func export(t *testing.T, s *server.Server, file string) {
	t.Helper()
	q := url.Values{"exportV2": {"true"}, "tenant": {""}, "group": {""}, "dataId": {""}, "appName": {""}, "ids": {""}}
	res := sendSlowRequest(t, http.MethodGet, s.URL("/v1/cs/configs?"+q.Encode()), "", http.NoBody)
	defer func() { _ = res.Body.Close() }()
	f, err := os.Create(file)
	if err != nil {
		t.Fatal(err)
	}
	_, err = io.Copy(f, res.Body)
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	if err != nil || res.StatusCode != http.StatusOK {
		t.Fatalf("export: %d %v", res.StatusCode, err)
	}
}

func importAll(t *testing.T, s *server.Server, file string) {
	t.Helper()
	f, err := os.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }()
	r, w := io.Pipe()
	form := multipart.NewWriter(w)
	go func() {
		part, err := form.CreateFormFile("file", "export.zip")
		if err == nil {
			_, err = io.Copy(part, f)
		}
		if err == nil {
			err = form.Close()
		}
		_ = w.CloseWithError(err)
	}()
	res := sendSlowRequest(t, http.MethodPost, s.URL("/v1/cs/configs?import=true&namespace=&policy=OVERWRITE"), form.FormDataContentType(), r)
	defer func() { _ = res.Body.Close() }()
	body, err := io.ReadAll(res.Body)
	if err != nil || res.StatusCode != http.StatusOK || !bytes.Contains(body, []byte(`"code":200`)) {
		t.Fatalf("import: %d %.300s %v", res.StatusCode, body, err)
	}
}

// sendSlowRequest sends a request with a 20-minute timeout.
func sendSlowRequest(t *testing.T, method, target, contentType string, body io.Reader) *http.Response {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Minute)
	t.Cleanup(cancel)
	req, err := http.NewRequestWithContext(ctx, method, target, body)
	if err != nil {
		t.Fatal(err)
	}
	if contentType != "" {
		req.Header.Set("Content-Type", contentType)
	}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	return res
}

// entryChecksums returns the checksum of each file in an archive. The metadata checksum ignores the
// order of entries, because an import publishes configs concurrently.
func entryChecksums(t *testing.T, file string) map[string]uint32 {
	t.Helper()
	z, err := zip.OpenReader(file)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = z.Close() }()
	out := map[string]uint32{}
	for _, f := range z.File {
		out[f.Name] = f.CRC32
		if f.Name == ".metadata.yml" {
			out[f.Name] = sortedSum(t, f)
		}
	}
	return out
}

func sortedSum(t *testing.T, f *zip.File) uint32 {
	t.Helper()
	r, err := f.Open()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = r.Close() }()
	text, err := io.ReadAll(r)
	if err != nil {
		t.Fatal(err)
	}
	items := strings.Split(strings.TrimSpace(string(text)), "\n- ")
	slices.Sort(items)
	return crc32.ChecksumIEEE([]byte(strings.Join(items, "\n- ")))
}
