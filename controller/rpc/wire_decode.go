package rpc

import (
	"bytes"

	"github.com/pharos-registry/pharos/controller/rpc/message"
)

// newDecoder returns a function that decodes a request body into a zero T, and reports failures as
// Nacos errors.
func newDecoder[T any]() func(body []byte, v *T) error {
	decode := message.Decoder[T]()
	return func(body []byte, v *T) error {
		if lead := bytes.TrimLeft(body, " \t\r\n"); bytes.HasPrefix(lead, []byte("null")) {
			return errNullBody
		}
		if decode(body, v) != nil {
			return errInvalidBody
		}
		return nil
	}
}
