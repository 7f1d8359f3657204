package wire_test

import (
	"encoding/binary"
	"testing"

	"github.com/pharos-registry/pharos/consistency/wire"
)

func TestEveryTruncationFails(t *testing.T) {
	whole := wire.AppendField(binary.AppendUvarint([]byte{7}, 300), "text")
	r := wire.NewReader(whole)
	if b, n, s := r.Byte(), r.Uvarint(), r.Text(); b != 7 || n != 300 || s != "text" || r.More() || r.Failed() {
		t.Errorf("read %d, %d and %q, and left %+v", b, n, s, r)
	}
	for size := range whole {
		r = wire.NewReader(whole[:size])
		if _, _, s := r.Byte(), r.Uvarint(), r.Text(); s != "" || r.More() || !r.Failed() {
			t.Errorf("%d bytes: read %q, and left %+v", size, s, r)
		}
	}
}
