//go:build !linux

package park

import "errors"

// poller does nothing on this system. A disconnect is noticed only when the response is written,
// and connections return to the http.Server immediately after their response.
type poller struct{}

const canWatch = false

type pollState struct{}

var errUnwatched = errors.New("hangup detection is not supported on this system")

func newPoller() (*poller, error) { return &poller{}, nil }

func (*poller) watch(*Spot) error { return nil }

func (*poller) rearm(*Spot, bool) error { return errUnwatched }

func (*poller) unwatch(*Spot) {}

func (*poller) close() error { return nil }

func receive(uintptr, []byte, bool) (int, error) { return 0, errUnwatched }
