package wire_test

import (
	"testing"

	"github.com/pharos-registry/pharos/controller/rpc/internal/wire"
	"github.com/pharos-registry/pharos/controller/rpc/message"
	"github.com/pharos-registry/pharos/service/naming"
)

func TestInstanceMetadata(t *testing.T) {
	decode := message.Decoder[wire.Instance]()
	for _, tt := range []struct {
		sent, want string // want is empty if the request is invalid
		length     int
		generator  bool
	}{
		{`{}`, `{}`, 0, false},
		{`null`, `{}`, 0, false},
		{`{"b": "<", "a": "\"}"}`, `{"a":"\"}","b":"<"}`, 5, false},
		{`{"a":null,"b":1.0,"c":true}`, `{"a":"","b":"1.0","c":"true"}`, 10, false},
		{`{"a":"first","a":"区😀"}`, `{"a":"区😀"}`, 4, false},
		{`{"a":"1"},"metadata":{"b":"2"}`, `{"a":"1","b":"2"}`, 4, false},
		{`{"a":"1"},"metadata":null`, `{}`, 0, false},
		{`{"\u0070reserved.instance.id.generator":""}`, `{"preserved.instance.id.generator":""}`, 31, true},
		{`{"":"preserved.instance.id.generator"}`, `{"":"preserved.instance.id.generator"}`, 31, false},
		{sent: `{"a":{}}`},
		{sent: `"a=b"`},
		{sent: `[]`},
		{sent: "{\"a\":\"\xff\"}"},
	} {
		t.Run(tt.sent, func(t *testing.T) {
			var in wire.Instance
			if err := decode([]byte(`{"ip":"10.0.0.1","metadata":`+tt.sent+`}`), &in); (err != nil) != (tt.want == "") {
				t.Fatalf("decoding returned %v", err)
			}
			if tt.want == "" {
				return
			}
			r := in.Registration(naming.Key{}, "")
			m, err := naming.ParseMetadata(r.Metadata)
			if got := string(m.AppendJSON(nil)); err != nil || got != tt.want || (r.ID == "") != tt.generator {
				t.Errorf("got %s, ID %q and error %v, want %s", got, r.ID, err, tt.want)
			}
			if in.Validate(tt.length) != nil || in.Validate(tt.length-1) == nil {
				t.Errorf("the length is not %d", tt.length)
			}
		})
	}
}
