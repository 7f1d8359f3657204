package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"
)

// bulkRun measures the bulk operations of one deployment.
type bulkRun struct {
	*bench

	kind       serverKind
	site       *deployment
	n          int
	results    *bulkResults
	namespaces int // the number created so far
}

func (r *bulkRun) host() string { return r.site.nodes[0].host }

func (r *bulkRun) isPharos() bool { return r.kind == kindPharos || r.kind == kindRelease }

func (r *bulkRun) measureAll(ctx context.Context) error {
	if r.kind == kindNacos { // warm up the JIT compiler
		warmup := *r
		warmup.results = &bulkResults{seconds: newSeries(""), cpuSeconds: newSeries(""), statements: newSeries("")}
		if err := warmup.round(ctx, springConfigs(min(r.n, 1000), 0)); err != nil {
			return err
		}
		r.namespaces = warmup.namespaces
	}
	for round := range r.rounds {
		if err := r.round(ctx, springConfigs(r.n, uint64(round)+1)); err != nil {
			return err
		}
	}
	if !r.isPharos() {
		return nil
	}
	r.results.peak = r.site.nodes[0].peak()
	if err := r.measureDelays(ctx); err != nil {
		return err
	}
	if r.site.database == nil || len(r.site.nodes) > 1 {
		return nil
	}
	return r.measureStorageCommands(ctx)
}

// measure runs work once the deployment is idle, and records its cost, including the work that follows the response.
func (r *bulkRun) measure(ctx context.Context, op string, work func() error) error {
	r.site.awaitIdle(ctx, shortIdle)
	var took time.Duration
	used := r.site.startMeter()
	statements, err := r.site.countStatements(ctx, func() error {
		start := time.Now()
		err := work()
		took = time.Since(start)
		r.site.awaitIdle(ctx, shortIdle)
		return err
	})
	if err != nil {
		return fmt.Errorf("%s: %w", op, err)
	}
	r.results.seconds.add(op, took.Seconds())
	r.results.cpuSeconds.add(op, used().Seconds())
	if r.site.database != nil {
		r.results.statements.add(op, float64(statements)/float64(r.n))
	}
	return nil
}

func (r *bulkRun) newNamespace(ctx context.Context) (string, error) {
	r.namespaces++
	id := "bulk" + strconv.Itoa(r.namespaces)
	if r.kind == kindRnacos { // an import creates its namespace
		return id, nil
	}
	return id, createNamespace(ctx, r.host(), id)
}

func createNamespace(ctx context.Context, host, id string) error {
	return callOnce(ctx, host, post(host, "/v1/console/namespaces", url.Values{"customNamespaceId": {id}, "namespaceName": {id}, "namespaceDesc": {id}}))
}

// callExpecting sends a long-running request, whose response must contain want.
func callExpecting(ctx context.Context, host string, request []byte, want string) error {
	body, err := callSlow(ctx, host, request)
	if err == nil && !bytes.Contains(body, []byte(want)) {
		return fmt.Errorf("%w: %.300s", errRejected, body)
	}
	return err
}

func succeeded(n int) string { return `"succCount":` + strconv.Itoa(n) }

func (r *bulkRun) round(ctx context.Context, files bulkFiles) error {
	source, err := r.newNamespace(ctx)
	if err != nil {
		return err
	}
	if r.kind == kindRnacos {
		return r.importToRnacos(ctx, source, files)
	}
	request := importRequest(r.host(), source, files.archive())
	if err := r.measure(ctx, bulkImport, func() error { return callExpecting(ctx, r.host(), request, succeeded(len(files))) }); err != nil {
		return err
	}
	if err := r.cloneAndDelete(ctx, source); err != nil || !r.isPharos() {
		return err
	}
	for op, form := range map[string]url.Values{bulkFindKey: {"key": {commonKey}}, bulkFindValue: {"secretValue": {commonValue}}} {
		form.Set("namespaceId", source)
		if err := r.measure(ctx, op, func() error {
			return callExpecting(ctx, r.host(), post(r.host(), "/v3/console/ext/keys/find", form, "X-Console: 1"), `"hits":[{`)
		}); err != nil {
			return err
		}
	}
	return errors.Join(r.measureFloor(ctx, files), r.apply(ctx, files), r.migrate(ctx, files))
}

func (r *bulkRun) importToRnacos(ctx context.Context, namespace string, files bulkFiles) error {
	t := r.site.nodes[0]
	session, err := logInToRnacosConsole(ctx, t)
	if err != nil {
		return err
	}
	console := "127.0.0.1:" + strconv.Itoa(t.port+1001)
	request := uploadRequest(console, "/rnacos/api/console/config/import", files.archive(), "Token: "+session, "tenant: "+namespace)
	if err := r.measure(ctx, bulkImport, func() error { return callExpecting(ctx, console, request, "") }); err != nil {
		return err
	}
	last := url.Values{"tenant": {namespace}, "group": {"DEFAULT_GROUP"}, "dataId": {files[len(files)-1].name}, "accessToken": {r.site.token}}
	return callExpecting(ctx, t.host, query(t.host, http.MethodGet, "/v1/cs/configs", last), "spring:") // the import reports no errors
}

// configIDs returns the IDs of the configs in a namespace.
func (r *bulkRun) configIDs(ctx context.Context, namespace string) (ids []string, _ error) {
	const pageSize = 500
	for page := 1; len(ids) == (page-1)*pageSize; page++ {
		form := url.Values{"search": {"accurate"}, "tenant": {namespace}, "dataId": {""}, "group": {""}, "pageNo": {strconv.Itoa(page)}, "pageSize": {strconv.Itoa(pageSize)}}
		body, err := callSlow(ctx, r.host(), query(r.host(), http.MethodGet, "/v1/cs/configs", form))
		var list struct{ PageItems []struct{ ID json.Number } }
		if err := errors.Join(err, json.Unmarshal(body, &list)); err != nil {
			return nil, fmt.Errorf("list the configs: %w", err)
		}
		for _, item := range list.PageItems {
			ids = append(ids, item.ID.String())
		}
	}
	return ids, nil
}

func (r *bulkRun) cloneAndDelete(ctx context.Context, source string) error {
	target, err := r.newNamespace(ctx)
	if err != nil {
		return err
	}
	ids, err := r.configIDs(ctx, source)
	if err != nil {
		return err
	}
	chosen := `[{"cfgId":` + strings.Join(ids, `},{"cfgId":`) + `}]`
	request := fmt.Appendf(nil, "POST /nacos/v1/cs/configs?clone=true&policy=ABORT&tenant=%s HTTP/1.1\r\nHost: %s\r\n"+
		"Content-Type: application/json\r\nContent-Length: %d\r\n\r\n%s", target, r.host(), len(chosen), chosen)
	if err := r.measure(ctx, bulkClone, func() error { return callExpecting(ctx, r.host(), request, succeeded(len(ids))) }); err != nil {
		return err
	}
	if ids, err = r.configIDs(ctx, target); err != nil {
		return err
	}
	return r.measure(ctx, bulkDelete, func() (err error) {
		for part := range slices.Chunk(ids, 250) { // Nacos limits the length of a URL
			form := url.Values{"delType": {"ids"}, "ids": {strings.Join(part, ",")}}
			err = errors.Join(err, callExpecting(ctx, r.host(), query(r.host(), http.MethodDelete, "/v1/cs/configs", form), "true"))
		}
		return err
	})
}

// command runs the measured version of the command line in dir.
func (r *bulkRun) command(ctx context.Context, dir string, args ...string) error {
	cmd := exec.CommandContext(ctx, r.pharos, args...)
	cmd.Dir, cmd.Env = dir, append(cmd.Environ(), "HOME="+dir, "PHAROS_SERVER="+r.site.nodes[0].base)
	if slices.Contains(args, "--user") {
		cmd.Env = append(cmd.Env, "PHAROS_PASSWORD="+benchPassword)
	}
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("pharos %s: %w: %s", args[0], err, out[max(0, len(out)-500):])
	}
	return nil
}

// withTempDir calls work with a directory, which it removes afterward.
func withTempDir(work func(dir string) error) error {
	dir, err := os.MkdirTemp("", "pharos-bulk-")
	if err != nil {
		return fmt.Errorf("create a working directory: %w", err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	return work(dir)
}

// releaseApplyLimit is the number of generated configs that the last release can apply together.
const releaseApplyLimit = 900

func (r *bulkRun) apply(ctx context.Context, files bulkFiles) error {
	if r.kind == kindRelease && len(files) > releaseApplyLimit {
		return nil
	}
	namespace, err := r.newNamespace(ctx)
	return errors.Join(err, withTempDir(func(dir string) error {
		if err := files.save(dir + "/conf"); err != nil {
			return err
		}
		return r.measure(ctx, bulkApply, func() error { return r.command(ctx, dir, "config", "apply", "conf", "-n", namespace, "--yes") })
	}))
}

// migrate copies the files from a second server.
func (r *bulkRun) migrate(ctx context.Context, files bulkFiles) error {
	namespace, err := r.newNamespace(ctx)
	return errors.Join(err, withTempDir(func(dir string) error {
		source, err := r.openFilled(ctx, dir, namespace, files)
		if err != nil {
			return err
		}
		defer source.stop()
		return r.measure(ctx, bulkMigrate, func() error { return r.command(ctx, dir, "migrate", "--from", source.base) })
	}))
}

// openFilled starts a server on embedded storage in dir, and imports the files.
func (r *bulkRun) openFilled(ctx context.Context, dir, namespace string, files bulkFiles) (*target, error) {
	t, err := r.openOn(ctx, dir)
	if err != nil {
		return nil, err
	}
	err = errors.Join(createNamespace(ctx, t.host, namespace), callExpecting(ctx, t.host, importRequest(t.host, namespace, files.archive()), succeeded(len(files))))
	if err != nil {
		t.stop()
		return nil, err
	}
	return t, nil
}

// measureDelays measures the latency of 100 publishes per second, first alone, and then while imports
// run back to back.
func (r *bulkRun) measureDelays(ctx context.Context) error {
	const rate, connections = 100, 16
	senders := make([]requestFunc, connections)
	for i := range senders {
		host := r.site.nodes[i%len(r.site.nodes)].host
		w, err := dial(ctx, host)
		if err != nil {
			return err
		}
		defer w.close()
		version := 0
		senders[i] = func() error {
			version++
			return w.callOK(post(host, "/v1/cs/configs", url.Values{"dataId": {fmt.Sprint("other", i)}, "group": {"G"}, "content": {fmt.Sprint(kilobyte(), version)}}))
		}
	}
	measure := func(title string) error {
		took, err := openLoop(ctx, senders, rate, time.Duration(r.seconds)*time.Second)
		r.results.seconds.add(title, quantile(took, 0.99)/float64(time.Second/time.Millisecond))
		return err
	}
	r.site.awaitIdle(ctx, fullIdle)
	if err := measure(bulkQuietDelay); err != nil {
		return err
	}
	archive, ended := springConfigs(r.n, 0).archive(), make(chan error, 1)
	go func() { ended <- measure(bulkBusyDelay) }()
	for len(ended) == 0 {
		namespace, err := r.newNamespace(ctx)
		if err = errors.Join(err, callExpecting(ctx, r.host(), importRequest(r.host(), namespace, archive), succeeded(r.n))); err != nil {
			return errors.Join(err, <-ended)
		}
	}
	return <-ended
}
