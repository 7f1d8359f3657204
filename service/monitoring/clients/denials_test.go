package clients

import (
	"strconv"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/service/auth"
)

func TestDenialsAreBounded(t *testing.T) {
	t.Parallel()
	d := NewDenials()
	record := func(host string, n int) {
		for i := range n {
			d.Record(&Attempt{Host: host, Resource: auth.Resource{Name: strconv.Itoa(i), Group: strings.Repeat("g", 2*maxDenialStringLength)}}, "", NoCredentials)
		}
	}
	record("10.0.0.1", 2*maxDenialsPerHost)
	if all := d.recent(false); len(all) != maxDenialsPerHost || len(all[0].Resource.Group) != maxDenialStringLength {
		t.Errorf("one host has %d denials with a group of %d bytes", len(all), len(all[0].Resource.Group))
	}
	for host := range 200 {
		record("10.0.1."+strconv.Itoa(host), 100)
	}
	if n := len(d.recent(false)); n != maxDenials {
		t.Errorf("got %d denials, want %d", n, maxDenials)
	}
}

func TestWouldBeDenialsAreNeverDroppedSilently(t *testing.T) {
	t.Parallel()
	d := NewDenials()
	record := func(s Sender) { d.Record(&Attempt{Sender: s, Observed: true}, "", NoCredentials) }
	for i := range maxObserved {
		record(Sender{Host: "10.0.0.1", App: strconv.Itoa(i)}) // all behind one proxy
	}
	if _, dropped := d.coverage(); dropped || len(d.recent(true)) != maxObserved {
		t.Fatalf("recorded %d of %d clients", len(d.recent(true)), maxObserved)
	}
	record(Sender{Host: "10.0.0.2"})
	if _, dropped := d.coverage(); !dropped || len(d.recent(true)) != maxObserved {
		t.Errorf("beyond the limit: dropped is %v with %d clients", dropped, len(d.recent(true)))
	}
	d.Record(&Attempt{Host: "10.0.0.1"}, "", NoCredentials)
	if len(d.recent(false)) != 1 {
		t.Error("would-be denials displaced a real denial")
	}
}

func TestRepeatedDenialAllocatesNothing(t *testing.T) {
	d := NewDenials()
	a := Attempt{Host: "10.0.0.1", Resource: auth.Resource{Kind: auth.Config, Name: "app"}, Observed: true}
	if n := testing.AllocsPerRun(100, func() { d.Record(&a, "", NoCredentials) }); n != 0 {
		t.Errorf("got %v allocations", n)
	}
}
