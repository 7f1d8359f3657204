package naming_test

import (
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/pharos-registry/pharos/consistency/distro"
	"github.com/pharos-registry/pharos/service/naming"
)

// dubboProvider returns provider i of the service "orders". Only its timestamp is unique.
func dubboProvider(i int) *naming.Registration {
	text := fmt.Appendf(nil, `{"timestamp":"%d","methods":%q`, 1790000000000+i, strings.Repeat("createOrder,", 20))
	for key := range 20 {
		text = fmt.Appendf(text, `,"option%d":"false"`, key)
	}
	return reg("orders", fmt.Sprintf("10.0.%d.%d", i>>8, i&255), 80, meta(string(text)+"}"))
}

func TestSimilarMetadataIsShared(t *testing.T) {
	const n = 3000
	s := startRunning(t)
	indexedBytes := func() int {
		s.Counts() // updates the index, which would otherwise grow at an arbitrary time
		return liveBytes()
	}
	var before int
	for i := range 2 * n {
		if i == n { // the caches and the journal have their final size
			before = indexedBytes()
		}
		register(t, s, dubboProvider(i))
	}
	each := (indexedBytes() - before) / n
	t.Logf("%d bytes per instance", each)
	if each > 1000 {
		t.Errorf("an instance uses %d bytes, want at most 1000", each)
	}
}

func TestUnusedMetadataIsFreed(t *testing.T) {
	s := startRunning(t)
	before := liveBytes()
	for i := range 2000 {
		register(t, s, reg("orders", "10.0.0.1", 80, meta("k="+strings.Repeat("x", 4000)+strconv.Itoa(i))))
	}
	if retained := liveBytes() - before; retained > 4<<20 {
		t.Errorf("%d bytes remain after 8 MB of metadata was replaced", retained)
	}
}

// FuzzMetadataForms checks that size and white space, which select the parser and the storage, do
// not affect the listed metadata.
func FuzzMetadataForms(f *testing.F) {
	for _, members := range []string{
		`"b":"1","a":"2"`, `"a": "1", "a": "2"`, `"":""`, `"ab":"c","a":"bc"`, `"a":null,"b":1.0`, `"\u0061":"\"<\\\n\ud800"`,
		`"区":"é"`, "\"a\":\"\xff\"", "\"a\":\"\n\"", `"a":"\x"`, `"a":"b",`, `"a":"b"}`, `"a" "b"`, `"a":"\`, `"a":{}`,
	} {
		f.Add(members)
	}
	s := start(f, "")
	f.Fuzz(func(t *testing.T, members string) {
		if strings.Contains(members, "=") || strings.Contains(members, "preserved") {
			return // the input may be in the k=v format, or change the instance's settings
		}
		want, wantErr := naming.ParseMetadata("{\n" + members + "}")
		for _, padding := range []string{"", strings.Repeat(" ", 300)} {
			err := s.Register(t.Context(), reg("orders", "10.0.0.1", 80, meta("{"+padding+members+"}")))
			if (err == nil) != (wantErr == nil) {
				t.Fatalf("got error %v, want %v", err, wantErr)
			}
			if err == nil {
				got := s.View(keyOf("orders")).Instances[0].Metadata
				assertEqual(t, got.Pairs(), want.Pairs())
				assertEqual(t, string(got.AppendJSON(nil)), string(want.AppendJSON(nil)))
				register(t, s, reg("orders", "10.0.0.1", 80))
			}
		}
	})
}

func TestCopiesHaveTheSameMetadata(t *testing.T) {
	all := []*naming.Registration{dubboProvider(1), reg("orders", "10.0.0.2", 80), dubboProvider(3), reg("orders", "10.0.0.4", 80, meta("a=b"))}
	listed := func(s *naming.Service) string { return string(s.List(naming.List{Key: keyOf("orders")}).Body) }
	t.Run("checkpoint", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "instances")
			s, m, _ := recallCheckpoint(t, path)
			register(t, s, all...)
			stop := runInBackground(t, m.Run)
			synctest.Wait()
			stop()
			mustSucceed(t, m.Close())
			restored, _, _ := recallCheckpoint(t, path)
			assertEqual(t, listed(restored), listed(s))
		})
	})
	t.Run("replica", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			source, replica := newTestCluster(t, 1).nodes[0].s, newTestCluster(t, 1).nodes[0].s
			register(t, source, all...)
			records := make([]distro.Record, len(all))
			for i, r := range all {
				records[i], _ = source.Encode(r.IP + ":80#true\x00public\x00DEFAULT_GROUP\x00orders")
			}
			replica.Merge(addr(0), records)
			assertEqual(t, listed(replica), listed(source))
		})
	})
}
