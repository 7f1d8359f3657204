package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/cmd/internal/remote"
	"github.com/pharos-registry/pharos/service/operations/replication"
	"github.com/pharos-registry/pharos/service/operations/transfer"
)

// run connects to the link's source and target, then compares them, copies the data once, or syncs
// continuously.
func (s *linkSpec) run(ctx context.Context, c *Call) (err error) {
	s.MaxDeletions = cmp.Or(Flag[int](c, "max-deletions"), s.MaxDeletions)
	if err := s.Settle(); err != nil {
		return Usagef("%w", err)
	} else if s.hasInvalidTimeout() {
		return Usagef(msgTimeoutRange)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	from, err := s.open(ctx, c, s.From)
	if err != nil {
		return err
	}
	to, err := s.open(ctx, c, s.To)
	if err != nil {
		return err
	} else if from.Name == to.Name {
		return Usagef("the source and the target are both %s; specify two different servers", to.Name)
	}
	var state *replication.State
	if !Flag[bool](c, "check") {
		if state, err = replication.OpenState(s.State, from.Name, to.Name); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, state.Close()) }()
	}
	l := replication.New(from, to, s.Rules, state, slog.New(slog.NewTextHandler(c.Stderr, nil)))
	c.Notef("from %s (%s) to %s (%s)", from.Name, from.Product, to.Name, to.Product)
	for _, limit := range l.Limits() {
		c.Notef("not transferred: %s", limit)
	}
	if s.Mirror && state != nil {
		return followLink(ctx, l, s.Listen)
	}
	if err := l.Once(ctx); err != nil {
		return fmt.Errorf("%w; run the command again to resume", err)
	}
	status := l.Status()
	if err := c.Print(status, func() error { return c.Printf("%s", linkReport(status, from.Name, to.Name)) }); err != nil || len(status.Differences) == 0 {
		return err
	}
	return ErrFindings
}

func (s *linkSpec) open(ctx context.Context, c *Call, e remote.Endpoint) (*replication.Side, error) {
	e.Timeout = s.Timeout
	for first := true; ; first = false {
		side, err := remote.Open(ctx, e)
		if !s.waitForEndpoints || !errors.Is(err, replication.ErrDown) {
			return side, err
		} else if first {
			c.Notef("waiting for %v", err)
		}
		select {
		case <-ctx.Done():
			return nil, err
		case <-time.After(s.Interval):
		}
	}
}

func linkReport(s replication.Status, from, to string) string {
	const shown = 50
	var b strings.Builder
	list := func(prefix string, all []replication.Difference) {
		for _, d := range all[:min(len(all), shown)] {
			fmt.Fprintln(&b, Printable(prefix+d.What+": "+d.Why))
		}
		if len(all) > shown {
			fmt.Fprintf(&b, "%sand %d more (use -o json to list all)\n", prefix, len(all)-shown)
		}
	}
	list("kept: ", s.Kept)
	list("", s.Differences)
	var equal []string
	for _, k := range append(transfer.Durable(), transfer.Governing, transfer.Ephemeral) {
		if s.Equal[k] > 0 {
			equal = append(equal, fmt.Sprint(k, " ", s.Equal[k]))
		}
	}
	fmt.Fprintln(&b, "namespaces compared:", s.Namespaces)
	fmt.Fprintln(&b, "equal:", cmp.Or(strings.Join(equal, ", "), "nothing"))
	if s.Providers != nil {
		fmt.Fprintf(&b, "providers: %d at %s, %d at %s\n", s.Providers[from], from, s.Providers[to], to)
	}
	fmt.Fprintf(&b, "differences: %d\n", len(s.Differences))
	return b.String()
}

// followLink runs a link until ctx is canceled. If address is set, it also serves the link's status
// and metrics.
func followLink(ctx context.Context, l *replication.Link, address string) error {
	if address != "" {
		listener, err := new(net.ListenConfig).Listen(ctx, "tcp", address)
		if err != nil {
			return err
		}
		mux := http.NewServeMux()
		serve := func(path, contentType string, render func(replication.Status) string) {
			mux.HandleFunc("GET "+path, func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Content-Type", contentType)
				_, _ = w.Write([]byte(render(l.Status()))) // fails only if the client disconnected
			})
		}
		serve("/status", "application/json", func(s replication.Status) string { return transfer.JSON(s) + "\n" })
		serve("/metrics", "text/plain; version=0.0.4", linkMetrics)
		server := &http.Server{Handler: mux, ReadTimeout: time.Minute, WriteTimeout: time.Minute}
		go func() { _ = server.Serve(listener) }() // returns when the server is closed
		defer func() { _ = server.Close() }()
	}
	l.Run(ctx)
	return nil
}

func linkMetrics(s replication.Status) string {
	var b strings.Builder
	metric := func(name, kind, help string, v any) {
		fmt.Fprintf(&b, "# HELP pharos_link_%s %s\n# TYPE pharos_link_%[1]s %[3]s\npharos_link_%[1]s %[4]v\n", name, help, kind, v)
	}
	metric("up", "gauge", "Whether both servers responded in the last sync round.", map[bool]int{true: 1}[s.Up])
	metric("differences", "gauge", "Number of records and instances that differ between the servers.", len(s.Differences))
	metric("compared_timestamp_seconds", "gauge", "Start time of the last full comparison.", max(s.Compared.Unix(), 0))
	metric("writes_total", "counter", "Writes to either server, excluding heartbeats.", s.Writes)
	metric("conflicts_total", "counter", "Values overwritten by conflict resolution.", s.Conflicts)
	return b.String()
}
