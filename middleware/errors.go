package middleware

import (
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
)

// PageError is a rejection before the handler runs, like one by a servlet filter in Nacos. Every
// Dialect renders it as a servlet container's error page.
type PageError struct {
	Status int
	Msg    string
	Code   service.Code // the reason; Internal if unknown
	Denial auth.Denial  // the missing permission, if known; never part of a Nacos response body

	// NeedsAdmin is set if the request is denied only until an administrator exists.
	NeedsAdmin bool

	// Key identifies the cause of a denial for package client, which must not match Msg. It may be empty.
	Key string

	reason string // see auth.FailureReason
}

// Detail returns Msg followed by the missing permission, for the Pharos API.
func (e *PageError) Detail() string {
	if e.Denial.Message == "" {
		return e.Msg
	}
	return e.Msg + " " + e.Denial.Message
}

// Error returns Msg.
func (e *PageError) Error() string { return e.Msg }

// BareError is a rejection by parameter validation. Every Dialect writes it as a status and a plain
// message without a Content-Type.
type BareError struct {
	Status int
	Msg    string
	Params map[string]string // the reason and the field for the console; see service.Error
}

// Error returns Msg.
func (e *BareError) Error() string { return e.Msg }
