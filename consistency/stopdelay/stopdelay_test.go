package stopdelay

import (
	"context"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/peer"
)

func TestDecide(t *testing.T) {
	type peers = []cluster.Answer[status]
	up := func(seconds int) cluster.Answer[status] {
		return cluster.Answer[status]{Value: status{Listening: time.Duration(seconds) * time.Second}}
	}
	stopping := func(seconds int) cluster.Answer[status] {
		return cluster.Answer[status]{Value: status{Listening: time.Duration(seconds) * time.Second, Stopping: true}}
	}
	unreachable := cluster.Answer[status]{Err: peer.ErrUnreachable}
	slow := cluster.Answer[status]{Err: peer.ErrTimeout}
	slowToConnect := cluster.Answer[status]{Err: &peer.Error{Code: peer.Unreachable, Err: context.DeadlineExceeded}}
	for _, c := range []struct {
		name     string
		readyFor time.Duration
		peers    peers
		want     verdict
	}{
		{"no other node", time.Hour, nil, alone},
		{"first node of a rolling restart", time.Hour, peers{up(600), up(600)}, peerInUse},
		{"second node", time.Hour, peers{up(1), up(600)}, peerInUse},
		{"third node", time.Hour, peers{up(3), up(1)}, needed},
		{"one peer is back in use", time.Hour, peers{up(13), up(11)}, peerInUse},
		{"both peers are back in use", time.Hour, peers{up(14), up(12)}, peerInUse},
		{"15 seconds between the nodes", time.Hour, peers{up(31), up(15)}, peerInUse},
		{"all nodes started together", 2 * time.Second, peers{up(3), up(3)}, peerInUse},
		{"the whole cluster stops", time.Hour, peers{stopping(3), stopping(1)}, alone},
		{"the only established peer stops too", time.Hour, peers{stopping(600), up(1)}, needed},
		{"one peer is unreachable", time.Hour, peers{unreachable, up(1)}, needed},
		{"the peer that has just restarted is slow", time.Hour, peers{up(11), slow}, needed},
		{"the only peer is slow to connect", time.Hour, peers{slowToConnect}, needed},
		{"the only peer is busy", time.Hour, peers{{Err: peer.ErrBusy}}, needed},
		{"a slow peer beside an established one", time.Hour, peers{slow, up(600)}, peerInUse},
		{"all peers are unreachable", time.Hour, peers{unreachable, unreachable}, alone},
	} {
		if got := decide(c.readyFor, c.peers); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestMayBeOnTrial(t *testing.T) {
	type peers = []cluster.Answer[status]
	up := func(d time.Duration) cluster.Answer[status] {
		return cluster.Answer[status]{Value: status{Listening: d}}
	}
	for _, c := range []struct {
		name     string
		readyFor time.Duration
		peers    peers
		want     bool
	}{
		{"second node of a rolling restart", time.Hour, peers{up(time.Second), up(time.Hour)}, false},
		{"third node", time.Hour, peers{up(14 * time.Second), up(12 * time.Second)}, true},
		{"third node of a slow restart", time.Hour, peers{up(time.Minute), up(30 * time.Second)}, true},
		{"all nodes started together", 2 * time.Second, peers{up(3 * time.Second), up(3 * time.Second)}, false},
		{"a slow peer", time.Hour, peers{{Err: peer.ErrTimeout}}, true},
		{"no running peer", time.Hour, peers{{Err: peer.ErrUnreachable}, {Value: status{Stopping: true}}}, false},
	} {
		if got := mayBeOnTrial(c.readyFor, c.peers); got != c.want {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}
