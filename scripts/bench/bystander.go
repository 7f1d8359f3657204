package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/controller/rpc/message"
)

const (
	// bystanderInterval is how often the bystander sends each kind of request to each node.
	bystanderInterval = 100 * time.Millisecond
	// sdkTimeout is how long SDKs wait for a response.
	sdkTimeout = 3 * time.Second
	// bystanderConns is the number of connections that take turns sending one kind of request, so
	// that no request waits for an earlier one.
	bystanderConns = int(sdkTimeout / bystanderInterval)
	// bystanderOps is the number of request kinds: register, list and read.
	bystanderOps = 3
	// quietConfig is the data ID that the bystander reads.
	quietConfig = "quiet"
)

// startBystander starts a client that is not involved in the storm, to measure its latency. It runs
// in a separate process, so that it does not queue behind the load generator's goroutines. end
// stops the measurement and returns the latencies in milliseconds. The process exits when ctx is
// canceled.
func (c *clientPool) startBystander(ctx context.Context) (end func() ([]float64, error), err error) {
	self, err := os.Executable()
	if err != nil {
		return nil, fmt.Errorf("where this program is: %w", err)
	}
	cmd := exec.CommandContext(ctx, self, append([]string{"bystander"}, c.hosts...)...)
	cmd.Stderr = os.Stderr
	in, errIn := cmd.StdinPipe()
	pipe, errOut := cmd.StdoutPipe()
	if err := errors.Join(errIn, errOut, cmd.Start()); err != nil {
		return nil, fmt.Errorf("start the bystander: %w", err)
	}
	out := bufio.NewReader(pipe)
	_, _ = out.ReadString('\n') // wait until it connects; end reports a failure
	return func() (times []float64, _ error) {
		c.running.Go(func() { // Wait closes the pipe, so it must run last
			<-ctx.Done()
			_ = cmd.Wait()
		})
		if err := errors.Join(in.Close(), json.NewDecoder(out).Decode(&times)); err != nil {
			return nil, fmt.Errorf("bystander: %w", err)
		}
		return times, nil
	}, nil
}

// bystanderRequest returns the request type for connection i, and two bodies to alternate between.
func bystanderRequest(i int) [3]string {
	own, list := "quiet"+strconv.Itoa(i), serviceBody("quiet0", `"cluster":""`)
	const read = `{"group":"G","tenant":"","dataId":"` + quietConfig + `"}`
	return [bystanderOps][3]string{
		{"BatchInstanceRequest", batchRegisterBody(own, i, 1, markOld), batchRegisterBody(own, i, 1, markNew)},
		{"ServiceQueryRequest", list, list},
		{"ConfigQueryRequest", read, read},
	}[i%bystanderOps]
}

// runBystander is the main function of the bystander process. It registers, lists and reads on each
// node until standard input is closed, and then prints the latencies. It stays connected until ctx
// is canceled, so that the loss of its instances raises no alarm.
func runBystander(ctx context.Context, hosts []string) (err error) {
	all := make([]*sdk, bystanderConns*len(hosts)*bystanderOps)
	for i := range all {
		if all[i], err = connect(ctx, hosts[i/bystanderOps%len(hosts)], loopback(i), func(*message.Payload) {}); err != nil {
			return err
		}
	}
	calling, stop := context.WithCancel(ctx)
	defer stop()
	var wg sync.WaitGroup
	times, errs, start := make([][]float64, len(all)), make([]error, len(all)), time.Now()
	for i, s := range all {
		first := start.Add(sdkTimeout * time.Duration(i) / time.Duration(len(all)))
		wg.Go(func() { times[i], errs[i] = callPeriodically(calling, s, bystanderRequest(i), first) })
	}
	fmt.Println("connected")
	_, _ = io.Copy(io.Discard, os.Stdin) // EOF or an error is the signal to stop
	stop()
	wg.Wait()
	if err := errors.Join(errs...); err != nil {
		return err
	}
	if err := json.NewEncoder(os.Stdout).Encode(slices.Concat(times...)); err != nil {
		return fmt.Errorf("write the times: %w", err)
	}
	<-ctx.Done()
	return nil
}

// callPeriodically repeats a call until ctx is canceled. Each latency is measured from the time the
// call was due.
func callPeriodically(ctx context.Context, s *sdk, call [3]string, due time.Time) (times []float64, err error) {
	for ; ; due = due.Add(sdkTimeout) {
		if wait := time.Until(due); wait > 0 && !pause(ctx, wait) {
			return times, nil
		}
		limit := time.AfterFunc(readyTimeout, func() { _ = s.conn.Close() })
		_, err := s.call(call[0], call[1+len(times)%2])
		limit.Stop()
		if err != nil {
			return nil, err
		}
		times = append(times, milliseconds(time.Since(due)))
	}
}
