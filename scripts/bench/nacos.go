package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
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

// openNacos starts a standalone Nacos server. Its home is a temporary directory with a copy of
// conf, so the distribution is not modified.
func (b *bench) openNacos(ctx context.Context) (_ *target, err error) {
	port, err := freePort()
	if err != nil {
		return nil, err
	}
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
	args := append([]string{"-c", `cd "$0" && exec "$@"`, home}, nacosCommand(b.nacosDir, home, port)...)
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

// nacosCommand returns the command line that "startup.sh -m standalone" uses on Java 9 and later,
// with the benchmark's address and port.
func nacosCommand(distribution, home string, port int) []string {
	java := "java"
	if dir := os.Getenv("JAVA_HOME"); dir != "" {
		java = filepath.Join(dir, "bin", "java")
	}
	return []string{
		java, "-Xms512m", "-Xmx512m", "-Xmn256m", "-Dnacos.standalone=true", "-Dnacos.member.list=",
		"-Xlog:gc*:file=logs/nacos_gc.log:time,tags:filecount=10,filesize=100m",
		"-Dloader.path=" + filepath.Join(distribution, "plugins"), "-Dnacos.home=" + home, "-Duser.home=" + home,
		"-Dnacos.server.ip=127.0.0.1", "-jar", filepath.Join(distribution, nacosJar),
		"--spring.config.additional-location=file:" + home + "/conf/", "--logging.config=" + home + "/conf/nacos-logback.xml",
		"--server.max-http-header-size=524288", "--server.address=127.0.0.1", "--server.port=" + strconv.Itoa(port),
		// By default, Tomcat closes a connection after 100 requests. The other servers do not pay for
		// reconnections, so neither does Nacos.
		"--server.tomcat.max-keep-alive-requests=-1",
	}
}

// deployNacos starts Nacos, waits until it accepts gRPC clients, and measures its idle CPU use.
func (b *bench) deployNacos(ctx context.Context) (*deployment, error) {
	c, err := single(b.openNacos(ctx))
	if err != nil {
		return nil, err
	}
	// Nacos can pass the readiness probe while it still rejects gRPC requests.
	for start := time.Now(); ; {
		if err = c.connect(ctx, 1, nil); err == nil {
			break
		}
		if time.Since(start) > readyTimeout || !pause(ctx, 100*time.Millisecond) {
			c.close()
			return nil, err
		}
	}
	c.sdks[0].close()
	c.sdks, c.jvm = nil, &jvm{target: c.nodes[0]}
	var cores []float64
	for range 3 {
		used := c.startMeter()
		pause(ctx, time.Second)
		cores = append(cores, used().Seconds())
	}
	c.jvm.idleCores = quantile(cores, 0.5)
	progress("Nacos: ready after %.1f s; uses %.3f cores when idle", c.jvm.ready.Seconds(), c.jvm.idleCores)
	return c, nil
}

// jvm is a server that runs on a Java virtual machine.
type jvm struct {
	*target

	idleCores float64 // background CPU use without clients, excluding the JIT compiler
}

// compilerCPU returns the CPU time of each JIT compiler thread, by thread ID.
func (j *jvm) compilerCPU() map[string]time.Duration {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*", j.pid)) // the pattern is valid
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

// suspend stops the JVM until resume is called, so that its background threads cannot add to the
// latency of other servers.
func (j *jvm) suspend() (resume func()) {
	_ = syscall.Kill(j.pid, syscall.SIGSTOP) // if the process has exited, its next request fails
	return func() { _ = syscall.Kill(j.pid, syscall.SIGCONT) }
}
