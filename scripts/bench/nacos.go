package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// nacosJar is the path of the server in a Nacos distribution.
const nacosJar = "target/nacos-server.jar"

// checkNacosDir returns the absolute path of the Nacos distribution in dir.
func checkNacosDir(dir string) (string, error) {
	for _, file := range []string{nacosJar, "conf/application.properties", "conf/nacos-logback.xml"} {
		if _, err := os.Stat(filepath.Join(dir, file)); err != nil {
			return "", fmt.Errorf("-nacos must be the directory of an unpacked Nacos 2.x distribution: %w", err)
		}
	}
	return filepath.Abs(dir) //nolint:wrapcheck // fails only without a working directory
}

// The JVM options with which startup.sh sets the heap size.
const (
	standaloneHeap = "-Xms512m -Xmx512m -Xmn256m"
	clusterHeap    = "-Xms2g -Xmx2g -Xmn1g"
)

// openNacos starts a Nacos server as "startup.sh -m standalone" does.
func (b *bench) openNacos(ctx context.Context) (*target, error) { return b.openNacosWith(ctx, nil) }

// openNacosWith is openNacos with additional JVM options.
func (b *bench) openNacosWith(ctx context.Context, options []string) (*target, error) {
	port, err := freePort()
	if err != nil {
		return nil, err
	}
	heap := strings.Fields(cmp.Or(b.nacosHeap, standaloneHeap))
	return b.nacosNode(ctx, port, slices.Concat(heap, options, []string{"-Dnacos.standalone=true", "-Dnacos.member.list="})...)
}

// nacosNode starts Nacos with the given JVM options. Its home is a temporary directory with a copy of
// conf, so the distribution is not modified.
func (b *bench) nacosNode(ctx context.Context, port int, options ...string) (_ *target, err error) {
	home, err := os.MkdirTemp("", "nacos-bench-")
	if err != nil {
		return nil, fmt.Errorf("create the Nacos home directory: %w", err)
	}
	defer func() {
		if err != nil {
			_ = os.RemoveAll(home)
		}
	}()
	if err := errors.Join(os.CopyFS(filepath.Join(home, "conf"), os.DirFS(filepath.Join(b.nacosDir, "conf"))), os.Mkdir(filepath.Join(home, "logs"), 0o700)); err != nil {
		return nil, fmt.Errorf("prepare the Nacos home directory: %w", err)
	}
	// Tomcat and Derby write their logs under the working directory.
	args := append([]string{"-c", `cd "$0" && exec "$@"`, home}, nacosCommand(b.nacosDir, home, port, options)...)
	t, err := launch(ctx, "Nacos", port, filepath.Join(home, "logs", "start.out"), "/bin/sh", args...)
	if err != nil {
		return nil, err
	}
	t.stop = func() {
		t.kill() // a graceful shutdown takes seconds
		_ = os.RemoveAll(home)
	}
	return t, nil
}

// nacosCommand returns the command line that startup.sh uses on Java 9 and later,
// with the benchmark's address and port. It omits the script's header limit of 512 KB: Tomcat allocates
// buffers of that size for each waiting long poll, so a legacy fleet would exhaust the heap.
func nacosCommand(distribution, home string, port int, options []string) []string {
	java := "java"
	if dir := os.Getenv("JAVA_HOME"); dir != "" {
		java = filepath.Join(dir, "bin", "java")
	}
	return slices.Concat([]string{java}, options, []string{
		"-Xlog:gc*:file=logs/nacos_gc.log:time,tags:filecount=10,filesize=100m",
		"-Dloader.path=" + filepath.Join(distribution, "plugins"), "-Dnacos.home=" + home, "-Duser.home=" + home,
		"-Dnacos.server.ip=127.0.0.1", "-jar", filepath.Join(distribution, nacosJar),
		"--spring.config.additional-location=file:" + home + "/conf/", "--logging.config=" + home + "/conf/nacos-logback.xml",
		"--server.address=127.0.0.1", "--server.port=" + strconv.Itoa(port),
		// By default, Tomcat closes a connection after 100 requests. The other servers do not pay for
		// reconnections, so neither does Nacos.
		"--server.tomcat.max-keep-alive-requests=-1",
		// The default limit of 10 MB rejects the import of 5,000 configs.
		"--spring.servlet.multipart.max-file-size=200MB", "--spring.servlet.multipart.max-request-size=200MB",
	})
}

// deployNacos starts a standalone Nacos server with additional JVM options.
func (b *bench) deployNacos(ctx context.Context, options ...string) (*deployment, error) {
	c, err := single(b.openNacosWith(ctx, options))
	if err != nil {
		return nil, err
	}
	return prepareJVMs(ctx, c)
}

// prepareJVMs waits until the Nacos nodes accept gRPC clients, and measures their idle CPU use. It
// stops them after an error.
func prepareJVMs(ctx context.Context, c *deployment) (*deployment, error) {
	// Nacos can pass the readiness probe while it still rejects gRPC requests.
	if err := retry(ctx, func() error { return c.connect(ctx, len(c.nodes), nil) }); err != nil {
		c.close()
		return nil, err
	}
	for _, s := range c.sdks {
		s.close()
	}
	c.sdks, c.jvm = nil, &jvm{nodes: c.nodes}
	var cores []float64
	for range 3 {
		used := c.startMeter()
		pause(ctx, time.Second)
		cores = append(cores, used().Seconds())
	}
	c.jvm.idleCores = quantile(cores, 0.5)
	progress("Nacos: ready after %.1f s; uses %.3f cores when idle", c.nodes[0].ready.Seconds(), c.jvm.idleCores)
	return c, nil
}

// jvm is the Java virtual machines of a deployment, which are measured together.
type jvm struct {
	nodes     []*target
	idleCores float64 // background CPU use without clients, excluding the JIT compiler
}

func (j *jvm) cpu() time.Duration { return cpuOf(j.nodes) }

// compilerCPU returns the CPU time of each JIT compiler thread, by thread ID.
func (j *jvm) compilerCPU() map[string]time.Duration {
	var threads []string
	for _, t := range j.nodes {
		own, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*", t.pid)) // the pattern is valid
		threads = append(threads, own...)
	}
	used := make(map[string]time.Duration)
	for _, dir := range threads {
		// The kernel truncates names such as "C2 CompilerThread0". A read fails if the thread has exited.
		if name, _ := os.ReadFile(filepath.Join(dir, "comm")); bytes.Contains(name, []byte("CompilerThre")) {
			stat, _ := os.ReadFile(filepath.Join(dir, "schedstat"))
			first, _, _ := bytes.Cut(stat, []byte(" "))
			nanoseconds, _ := strconv.ParseInt(string(first), 10, 64)
			used[filepath.Base(dir)] = time.Duration(nanoseconds)
		}
	}
	return used
}

// startCompilerMeter returns a function that reports the JIT compiler's CPU time since this call.
// It counts each thread separately, because the JVM starts and stops compiler threads on demand.
func (j *jvm) startCompilerMeter() func() time.Duration {
	before := j.compilerCPU()
	return func() (sum time.Duration) {
		for id, used := range j.compilerCPU() {
			sum += max(used-before[id], 0)
		}
		return sum
	}
}

// awaitIdle gives the JVM up to two seconds to finish its queued work, which would otherwise compete
// with the next server under measurement. It does nothing if j is nil.
func (j *jvm) awaitIdle(ctx context.Context) {
	if j == nil {
		return
	}
	const interval, maxIntervals = 100 * time.Millisecond, 20
	for range maxIntervals {
		before := j.cpu()
		if !pause(ctx, interval) || j.cpu()-before < interval/10 {
			return
		}
	}
}
