package clients

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/service/auth"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

const proxy = "10.0.0.1"

func readOf(ip, name string) *Attempt {
	return &Attempt{Host: proxy, IP: ip, Resource: auth.Resource{Kind: auth.Config, Name: name}, Action: auth.Read, Observed: true}
}

func hasDropped(d *Denials) bool {
	_, dropped := d.coverage()
	return dropped
}

func TestNoisyClientsDoNotHideOthersBehindTheirProxy(t *testing.T) {
	t.Parallel()
	d := NewDenials()
	record := func(ip string, n int) (listed int) {
		before := d.total.Load()
		for i := range n {
			r := auth.Resource{Name: strconv.Itoa(i), Group: strings.Repeat("g", 2*maxDenialStringLength)}
			d.Record(&Attempt{Host: proxy, IP: ip, User: "app", Resource: r}, MissingPermission)
		}
		return int(d.total.Load() - before)
	}
	st.Equal(t, "at the limit", []any{record("gateway", maxMissingPermissions), hasDropped(d)}, []any{maxMissingPermissions, false})
	st.Equal(t, "beyond it", []any{record("gateway", 300), hasDropped(d)}, []any{0, true})
	st.Equal(t, "length of a group", len(d.recent(false)[0].Resource.Group), maxDenialStringLength)
	for i := range 100 {
		record(strconv.Itoa(i), 300)
	}
	st.Equal(t, "the next client", record("next", 1), 1)
	for i := range maxDenials {
		record("client "+strconv.Itoa(i), 1)
	}
	st.Equal(t, "all", len(d.recent(false)), maxDenials)
}

func TestWouldBeDenialsAreNeverDroppedSilently(t *testing.T) {
	t.Parallel()
	d := NewDenials()
	for i := range maxObserved {
		d.Record(readOf(strconv.Itoa(i), "app"), NoCredentials)
	}
	st.Equal(t, "at the limit", []any{len(d.recent(true)), hasDropped(d)}, []any{maxObserved, false})
	d.Record(readOf("another", "app"), NoCredentials)
	st.Equal(t, "beyond it", []any{len(d.recent(true)), hasDropped(d)}, []any{maxObserved, true})
	d.Record(&Attempt{Host: proxy}, NoCredentials)
	st.Equal(t, "real denials", len(d.recent(false)), 1)
}

func TestSenderStaysListedForRequestsBeyondItsExamples(t *testing.T) {
	t.Parallel()
	d := NewDenials()
	for i := range maxSingleRequests + 1 {
		d.Record(readOf("a", strconv.Itoa(i)), NoCredentials)
	}
	for i := range maxSingleRequests {
		d.Clear(readOf("a", strconv.Itoa(i)))
	}
	st.Equal(t, "entries and loss", []any{len(d.recent(true)), hasDropped(d)}, []any{1, false})
}

func TestDenialIsClearedOnlyByItsOwnAccount(t *testing.T) {
	t.Parallel()
	d := NewDenials()
	as := func(user string) *Attempt {
		a := readOf("a", "shared")
		a.User = user
		return a
	}
	d.Record(as(""), NoCredentials)
	d.Record(as("billing"), MissingPermission)
	d.Clear(as("orders"))
	st.Equal(t, "users", st.Join(d.recent(true), func(e deniedAttempt) string { return "user " + e.User }), "user billing")
	d.Clear(as("billing"))
	st.Equal(t, "any", d.Any(), false)
}

func TestTwoRejectedTokensRaiseNoAlarm(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d := NewDenials()
		for i, want := range []bool{false, false, true} {
			d.Record(&Attempt{Host: proxy}, RejectedToken)
			st.Equal(t, "after denial "+strconv.Itoa(i+1), d.recent(false)[0].keepsSendingToken(), want)
			time.Sleep(5 * time.Minute)
		}
	})
}

func TestSavedDenials(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		path, log := filepath.Join(t.TempDir(), "denials.bin"), slog.New(slog.DiscardHandler)
		reload := func() (entries int, since int64) {
			d := NewDenials()
			d.Load(path, log)
			since, _ = d.coverage()
			return len(d.recent(true)), since
		}
		d, began := NewDenials(), time.Now().UnixMilli()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		run := d.Load(path, log)
		go func() { _ = run(ctx) }()
		d.Record(readOf("a", "nightly"), NoCredentials)
		time.Sleep(time.Minute)
		entries, since := reload()
		st.Equal(t, "after a crash", []any{entries, since}, []any{1, began})
		cancel()
		time.Sleep(ObservedTTL)
		entries, _ = reload()
		st.Equal(t, "a day later", entries, 0)
		st.Must(t, os.WriteFile(path, []byte("damaged"), 0o600))
		_, since = reload()
		st.Equal(t, "start after damage", since, time.Now().UnixMilli())
	})
}

func TestRepeatedDenialAllocatesNothing(t *testing.T) {
	d := NewDenials()
	for i := range 2 * maxSingleRequests { // the second half is not stored
		a := readOf("a", strconv.Itoa(i))
		if n := testing.AllocsPerRun(10, func() { d.Record(a, NoCredentials) }); n != 0 {
			t.Fatalf("request %d: got %v allocations", i, n)
		}
	}
}
