package config

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"testing"
	"testing/synctest"
	"time"
)

func TestLagIndexesStayConsistent(t *testing.T) {
	l, random := newLags(), rand.New(rand.NewPCG(1, 1))
	for i := range 50_000 {
		port := random.IntN(8)
		c := Client{Address: fmt.Sprintf("127.0.0.%d:%d", random.IntN(2), port), Transport: []string{"", "grpc"}[port%2]}
		switch k := (Key{DataID: strconv.Itoa(random.IntN(3))}); random.IntN(4) {
		case 0:
			l.Told(c, k, "old")
		case 1:
			l.Told(c, Key{DataID: strconv.Itoa(i)}, "old") // fills the table
		case 2:
			l.Caught(c, k)
		default:
			l.Closed(c.Address)
		}
	}
	for k, n := range l.Count() {
		if got := len(l.Of(k)); got != n || n == 0 {
			t.Errorf("%v lists %d outdated clients, but counts %d", k, got, n)
		}
	}
	l.removeExpired(time.Now().Add(2 * lagTTL))
	if l.Any() || len(l.byAddress)+l.order.Len() > 0 {
		t.Errorf("%d addresses and %d configs remain after all have expired", len(l.byAddress), l.order.Len())
	}
}

func TestLongPollerThatStopsListeningIsNotOutdated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLags()
		polling := Client{Address: "127.0.0.1:1", IP: "127.0.0.1"}
		frozen := Client{Address: "127.0.0.1:2", IP: "127.0.0.1"}
		removed, stuck := Key{DataID: "removed"}, Key{DataID: "stuck"}
		l.Told(frozen, removed, "old")
		time.Sleep(closedPollLagTTL) // before then, the next poll could be from the same process
		l.Told(polling, removed, "old")
		start := time.Now()
		for _, want := range []int{2, 2, 2, 1, 1} {
			l.Told(polling, stuck, "old")
			l.Polled(polling.Address)
			if got := len(l.Of(removed)); got != want {
				t.Errorf("%d outdated clients after %v, want %d", got, time.Since(start), want)
			}
			time.Sleep(30 * time.Second)
		}
		if got := l.Of(stuck); len(got) != 1 || !got[0].Since.Equal(start) {
			t.Errorf("the client that keeps sending the old MD5 is listed as %v", got)
		}
	})
}

// Over HTTP/1.0, which nginx uses by default, each poll has its own connection.
func TestLongPollerStaysOutdatedBetweenConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, start := newLags(), time.Now()
		poll := func(port int) Client { return Client{Address: fmt.Sprint("127.0.0.1:", port), IP: "127.0.0.2"} }
		for port := range 10 {
			l.Told(poll(port), Key{}, "old")
			l.Closed(poll(port).Address)
			time.Sleep(time.Second)
			if got := l.Of(Key{}); len(got) != 1 || !got[0].Since.Equal(start) || !got[0].Connected() {
				t.Fatalf("after poll %d, the outdated clients are %v", port, got)
			}
		}
		l.Caught(poll(10), Key{})
		if l.Any() {
			t.Error("a client with the current content is still tracked")
		}
		l.Told(poll(11), Key{}, "old")
		l.Closed(poll(11).Address)
		time.Sleep(3 * time.Second)
		if got := l.Of(Key{}); len(got) != 0 {
			t.Errorf("a client that has stopped polling is listed as %v", got)
		}
	})
}

// A client that has read the old content from another node polls with the old MD5 again, possibly over
// another open connection.
func TestLongPollerThatRepeatsItsOldMD5CountsOnce(t *testing.T) {
	for _, tt := range []struct {
		name  string
		ip    string
		delay time.Duration
		want  int
	}{
		{"connection pool", "127.0.0.1", time.Millisecond, 1},
		{"proxy", "127.0.0.2", time.Minute, 1},
		{"another process on the host", "127.0.0.1", time.Minute, 2},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newLags()
				over := func(port int) Client { return Client{Address: fmt.Sprint("127.0.0.1:", port), IP: tt.ip} }
				l.Told(over(1), Key{}, "old")
				time.Sleep(tt.delay)
				l.Told(over(2), Key{}, "old")
				if got := l.Of(Key{}); len(got) != tt.want {
					t.Errorf("outdated clients: %v, want %d", got, tt.want)
				}
				l.Caught(over(3), Key{})
				if got := l.Of(Key{}); len(got) != tt.want-1 {
					t.Errorf("outdated clients after a poll with the current content: %v, want %d", got, tt.want-1)
				}
			})
		})
	}
}

func TestLongPollersShareTheConnectionsOfAProxy(t *testing.T) {
	l, random := newLags(), rand.New(rand.NewPCG(1, 1))
	via := func(ip string) Client { return Client{Address: fmt.Sprint("127.0.0.1:", random.IntN(3)), IP: ip} }
	l.Told(via("127.0.0.9"), Key{}, "old")
	for range 100 {
		l.Told(via("127.0.0.2"), Key{}, "old")
		l.Told(via("127.0.0.3"), Key{}, "old")
		l.Caught(via("127.0.0.2"), Key{})
		l.Caught(via("127.0.0.3"), Key{})
		if got := l.Of(Key{}); len(got) != 1 || got[0].Client.IP != "127.0.0.9" {
			t.Fatalf("outdated clients: %v, want only 127.0.0.9", got)
		}
	}
}

func TestNeighborWithAnotherAccountDoesNotClearAnOutdatedPoller(t *testing.T) {
	l := newLags()
	as := func(account string) Client { return Client{Address: "127.0.0.1:1", IP: "127.0.0.2", Account: account} }
	l.Told(as("billing"), Key{}, "old")
	l.Told(as("orders"), Key{}, "old")
	l.Caught(as("orders"), Key{})
	if got := l.Of(Key{}); len(got) != 1 || got[0].Client.Account != "billing" {
		t.Errorf("outdated clients: %v, want only billing", got)
	}
}

// A scan made each operation hundreds of times slower. The fastest of many short runs does not
// depend on the machine's load.
func TestFullLagTableStaysFast(t *testing.T) {
	client := func(i int) Client { return Client{Address: fmt.Sprint("127.0.0.1:", i), Transport: "grpc"} }
	for name, operation := range map[string]func(*Lags, int){
		"new config":     func(l *Lags, i int) { l.Told(client(0), Key{DataID: strconv.Itoa(i)}, "") },
		"unknown client": func(l *Lags, i int) { l.Caught(client(i), Key{}) },
		"close":          func(l *Lags, i int) { l.Closed(client(i).Address) },
	} {
		cost := func(size int) time.Duration {
			l, fastest := newLags(), time.Hour
			for i := range size {
				l.Told(client(0), Key{DataID: strconv.Itoa(i)}, "")
			}
			for i := range size {
				l.Told(client(i), Key{}, "")
			}
			for run := range 50 {
				start := time.Now()
				for i := range 10 {
					operation(l, size+10*run+i)
				}
				fastest = min(fastest, time.Since(start))
			}
			return max(fastest, time.Microsecond)
		}
		if small, full := cost(1), cost(3*maxLagConfigs); full > 20*small {
			t.Errorf("%s: %v on a full table, %v on a small table", name, full, small)
		}
	}
}
