package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/test/badinput"
)

// registerHeaders is the start of a registration request, without Content-Length or the blank line
// that ends the headers.
const registerHeaders = "POST /nacos/v1/ns/instance HTTP/1.1\r\nHost: x\r\nContent-Type: " + formType + "\r\n"

// abuse measures the memory that malformed requests cost a server. test/badinput checks that they
// are rejected.
func (b *bench) abuse(ctx context.Context) error {
	announced, halfOpen := b.size(1000), b.size(10_000)
	b.table("a fresh server is sent", "RSS grows by, MB")
	errs := []error{
		b.measureAbuse(ctx, "40 forms of 10 MB", 200, sendLargeForms),
		b.measureAbuse(ctx, thousands(announced)+" bodies of 10 MB that are only announced", announced*64>>10,
			sendIncomplete(announced, registerHeaders+"Content-Length: 10000000\r\n\r\nserviceName=")),
		// Each connection costs a goroutine, its stack and two net/http buffers. The goal is twice
		// that.
		b.measureAbuse(ctx, thousands(halfOpen)+" heads without an end", halfOpen*32>>10, sendIncomplete(halfOpen, registerHeaders+"X-Slow")),
	}
	for _, a := range badinput.Archives(min(b.size(200), 200), b.size(100_000)) {
		errs = append(errs, b.measureAbuse(ctx, "an import: "+a.Name, a.Growth, func(ctx context.Context, host string) error {
			_, err := callSlow(ctx, host, importRequest(host, "", a.Bytes))
			return err
		}))
	}
	return errors.Join(errs...)
}

// measureAbuse runs send against a fresh server and prints one table row. The context passed to
// send is canceled after the row is printed.
func (b *bench) measureAbuse(ctx context.Context, name string, goal int, send func(ctx context.Context, host string) error) error {
	t, err := b.open(ctx)
	if err != nil {
		return err
	}
	defer t.stop()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	before := t.rss()
	if err := send(ctx, t.host); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	if err := callOnce(ctx, t.host, query(t.host, http.MethodGet, "/v1/ns/service/list", url.Values{"pageNo": {"1"}, "pageSize": {"1"}})); err != nil {
		return fmt.Errorf("after %s: %w", name, err)
	}
	b.row(name, atMost(t.rss()-before, float64(goal)))
	return nil
}

// sendLargeForms sends forms just over the size limit, both with Content-Length and chunked.
func sendLargeForms(ctx context.Context, host string) error {
	form := "serviceName=a&metadata=" + strings.Repeat("x", 10<<20)
	for _, request := range [][]byte{
		fmt.Appendf(nil, "%sContent-Length: %d\r\n\r\n%s", registerHeaders, len(form), form),
		fmt.Appendf(nil, "%sTransfer-Encoding: chunked\r\n\r\n%x\r\n%s\r\n0\r\n\r\n", registerHeaders, len(form), form),
	} {
		for range 20 {
			w, err := dial(ctx, host)
			if err != nil {
				return err
			}
			_, _, _ = w.call(request, readyTimeout) // the server may close the connection mid-request
			w.close()
		}
	}
	return nil
}

// sendIncomplete returns a function that sends a partial request on each of n connections, and
// keeps them open until its context is canceled.
func sendIncomplete(n int, begin string) func(context.Context, string) error {
	return func(ctx context.Context, host string) error {
		for range n {
			w, err := dial(ctx, host)
			if err != nil {
				return err
			}
			context.AfterFunc(ctx, w.close)
			if err := w.send([]byte(begin)); err != nil {
				return err
			}
		}
		pause(ctx, time.Second) // let the server read them
		return nil
	}
}
