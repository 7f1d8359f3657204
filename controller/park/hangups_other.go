//go:build !linux

package park

import "errors"

// poller does nothing on this system. A disconnect is noticed only when the response is written,
// and connections return to the http.Server immediately after their response.
type hangups struct{}

type watch struct{}

var errUnwatched = errors.New("hangup detection is not supported on this system")

func newHangups(func(*Spot, bool)) (*hangups, error) { return &hangups{}, nil }

func (*hangups) park(*Spot) error { return nil }

func (*hangups) idle(*Spot) error { return errUnwatched }

func (*hangups) forget(*Spot) {}

func (*hangups) close() error { return nil }
