package node

import (
	"context"
	"errors"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/pharos-registry/pharos/cmd/internal/datadir"
	"github.com/pharos-registry/pharos/cmd/node/internal/httpstop"
	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/consistency/stopdelay"
)

// shutdown stops a running node. It winds down the HTTP ports before it stops the other parts, which the
// remaining requests still need.
type shutdown struct {
	node      *Node
	ports     []*httpstop.Port
	stopParts func() // cancels the context of the loops and the other servers
}

// run stops the node when requested is canceled, or when running is canceled because a part has failed.
func (s *shutdown) run(requested, running context.Context) {
	n := s.node
	select {
	case <-requested.Done():
		n.env.log.Info("server is stopping", "cause", context.Cause(requested).Error())
		announceStop(&n.env.settings)
	case <-running.Done():
	}
	if d := n.cluster.stopDelay; d != nil {
		d.MarkStopping()
		if n.env.delaysStop && running.Err() == nil {
			if d.IsNeeded(running) {
				s.delay(running, d)
			}
			d.HandOver(running)
		}
	}
	n.cluster.readiness.MarkPortsClosing()
	limit := n.env.settings.Limits.Drain
	drain, cancel := context.WithTimeout(context.WithoutCancel(running), limit)
	defer cancel()
	httpstop.Quiesce(drain, s.ports, s.closeLongPolls, n.cluster.relay.Active)
	s.stopParts()
	shortCompleted := n.config.longPolls.Shutdown(drain)
	if !httpstop.Shutdown(drain, s.ports) || !shortCompleted {
		n.env.log.Warn("graceful shutdown timed out; aborting in-flight requests", "drain", limit)
	}
}

// delay keeps serving HTTP and gRPC until a proxy uses the other nodes again. The node gives up its
// leadership meanwhile, in case a supervisor kills it during the delay.
func (s *shutdown) delay(ctx context.Context, d *stopdelay.Delay) {
	e := s.node.env
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	go func() { // outlives the delay, so that a signal that is meant to end it never kills the process
		<-signals
		signal.Stop(signals)
		cancel(errors.New("another signal"))
	}()
	e.log.Info("delaying the stop, because a proxy may still be skipping the other nodes after their restart",
		"limit", stopdelay.Limit.String(), "hint", "send the signal again to stop now")
	began := time.Now()
	s.node.operations.diagnosisDeps.Drain.PrepareStop()
	cause := d.Wait(ctx)
	e.log.Info("the delay has ended", "cause", cause, "took", time.Since(began).Round(time.Millisecond).String())
}

func (s *shutdown) closeLongPolls() {
	if err := s.node.config.longPolls.Close(); err != nil {
		s.node.env.log.Warn("failed to close long polls", "error", err)
	}
}

// maxStopTime returns how long a stop can take.
func maxStopTime(set *settings.Settings) time.Duration {
	const cleanupTime = 15 * time.Second
	return stopdelay.Limit + set.Limits.Drain + cleanupTime
}

// announceStop sets the lock file's modification time to the time by which this process will have exited.
// That future time tells awaitPredecessor in the next process to wait for the lock.
func announceStop(set *settings.Settings) {
	exit := time.Now().Add(maxStopTime(set))
	_ = os.Chtimes(filepath.Join(set.Data.Dir, datadir.LockFile), exit, exit) // If this fails, the next process fails instead of waiting.
}

// awaitPredecessor waits until a server that has called announceStop has released the data directory. A
// restart script that does not expect a delayed stop may start the new server before the old one has exited.
func awaitPredecessor(e *env) {
	dir := e.settings.Data.Dir
	info, err := os.Stat(filepath.Join(dir, datadir.LockFile))
	if err != nil || time.Until(info.ModTime()) <= 0 || !datadir.IsLocked(dir) {
		return
	}
	e.log.Info("waiting for the previous server to stop", "data", dir)
	deadline := time.Now().Add(min(time.Until(info.ModTime()), maxStopTime(&e.settings)))
	for datadir.IsLocked(dir) && time.Now().Before(deadline) {
		time.Sleep(50 * time.Millisecond)
	}
}
