package rpc

import (
	"bytes"
	"encoding/json"
	"errors"

	"github.com/pharos-registry/pharos/controller/rpc/message"
)

// Text is a text that may come as a number or a boolean, and as null.
type Text = message.Text

// Int is a whole number that may come as a text.
type Int = message.Int

// Float is a number that may come as a text.
type Float = message.Float

// Bool may come as a text.
type Bool = message.Bool

// decode reads the JSON value at the start of body into v. What follows it is
// ignored, as by Jackson.
func decode(body []byte, v any) error {
	if lead := bytes.TrimLeft(body, " \t\r\n"); bytes.HasPrefix(lead, []byte("null")) {
		return errNull
	}
	err := json.Unmarshal(body, v)
	if _, ok := errors.AsType[*json.SyntaxError](err); ok { // a Decoder copies the body, so it is the second choice
		err = json.NewDecoder(bytes.NewReader(body)).Decode(v)
	}
	if err != nil {
		return errBody
	}
	return nil
}
