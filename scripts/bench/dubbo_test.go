package main

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"math"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/controller/rpc/message"
)

func TestClientsShareTheBandwidthOfALink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, start := &link{bitsPerSecond: 8000}, time.Now()
		var wg sync.WaitGroup
		for range 5 {
			wg.Go(func() { l.receive(1000) })
		}
		wg.Wait()
		if took := time.Since(start); took != 5*time.Second {
			t.Errorf("5,000 bytes took %v at 1,000 bytes per second", took)
		}
	})
}

func TestClientReadsPlainAndCompressedMessagesAcrossFrames(t *testing.T) {
	body := strings.Repeat("instance,", 100)
	plain := encodePayload(&message.Payload{Type: "NotifySubscriberRequest", Body: []byte(body)})
	var zipped bytes.Buffer
	w := gzip.NewWriter(&zipped)
	_, _ = w.Write(plain[prefixLen:])
	_ = w.Close()
	stream := slices.Concat(plain, binary.BigEndian.AppendUint32([]byte{1}, uint32(zipped.Len())), zipped.Bytes(), plain)
	for _, size := range []int{1, 100, len(stream)} {
		var got []string
		s, flow := new(sdk), new(inflow)
		for frame := range slices.Chunk(stream, size) {
			s.readMessages(flow, frame, func(p *message.Payload) { got = append(got, string(p.Body)) })
		}
		if !slices.Equal(got, []string{body, body, body}) {
			t.Errorf("frames of %d bytes: got %q", size, got)
		}
	}
}

func TestFleetSettlesOnlyWithTheFinalLists(t *testing.T) {
	never := math.Inf(1)
	for name, c := range map[string]struct {
		fast, slow          string // the markers in each subscriber's lists
		converged, lastPush float64
	}{
		"all lists are final":            {"^^", "^^", 0, 0},
		"an old instance remains":        {"~^^", "^^", never, never},
		"a new instance is missing":      {"^", "^^", never, never},
		"a slow subscriber stays behind": {"^^", "~^", 0, never},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := &dubboFleet{watched: [popularImports]string{"a", "b", "c"}}
			f.all = []*dubboProcess{{fleet: f, appID: 1}, {fleet: f, appID: 1, slow: true}}
			for _, service := range f.watched {
				f.all[0].recordList(service, []byte(c.fast), true)
				f.all[1].recordList(service, []byte(c.slow), true)
			}
			if converged, lastPush := f.settle(t.Context(), dubboPhase{fresh: 2}); converged != c.converged || lastPush != c.lastPush {
				t.Errorf("%s: got %v and %v, want %v and %v", name, converged, lastPush, c.converged, c.lastPush)
			}
		})
	}
}
