package persistence

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"math"
)

// Fence is a fencing token: it makes a write conditional on the revision of a document in the
// embedded database. A node that was paused in the middle of a change set thus cannot write after
// another node has ended that change set.
type Fence struct {
	Kind     string `json:"kind"`
	Key      string `json:"key"`
	Revision int64  `json:"revision"` // must be the current revision, or the write fails with ErrConflict

	// Check replaces the revision check for a write to an external database. It is called just
	// before the commit, while the transaction holds its row locks, and its error aborts the write.
	Check func(context.Context) error `json:"-"`
}

type fenceKey struct{}

// WithFence returns a context whose writes are conditional on f.
func WithFence(ctx context.Context, f *Fence) context.Context {
	return context.WithValue(ctx, fenceKey{}, f)
}

func fenceOf(ctx context.Context) *Fence {
	f, _ := ctx.Value(fenceKey{}).(*Fence)
	return f
}

const (
	// fencedOp is the code of a log entry of the form [code:2][length:2][fence as JSON][entry].
	fencedOp opCode = 2
	// FenceVersion is the first LogVersion that has fenced and annotated entries.
	FenceVersion = 6

	fenceHeaderBytes = 4
)

// Fenced wraps a log entry with the fence of ctx. It returns nil if ctx has no fence.
func Fenced(ctx context.Context, entry []byte) ([]byte, error) {
	f := fenceOf(ctx)
	if f == nil {
		return nil, nil
	}
	text, err := json.Marshal(f)
	if err != nil || len(text) > math.MaxUint16 {
		return nil, errors.Join(errInvalidFence, err)
	}
	b := binary.BigEndian.AppendUint16(make([]byte, 0, fenceHeaderBytes+len(text)+len(entry)), uint16(fencedOp))
	b = binary.BigEndian.AppendUint16(b, uint16(len(text))) //nolint:gosec // checked above
	return append(append(b, text...), entry...), nil
}

var errInvalidFence = errors.New("invalid fence in a log entry")

// cutFence splits an entry that Fenced created. Any other entry is returned unchanged, with a nil
// fence.
func cutFence(b []byte) (f *Fence, entry []byte, _ error) {
	if len(b) < fenceHeaderBytes || opCode(binary.BigEndian.Uint16(b)) != fencedOp {
		return nil, b, nil
	}
	end := fenceHeaderBytes + int(binary.BigEndian.Uint16(b[2:]))
	if end > len(b) || json.Unmarshal(b[fenceHeaderBytes:end], &f) != nil {
		return nil, nil, errInvalidFence
	}
	return f, b[end:], nil
}

// isValid reports whether the fence's revision is still current. A nil fence is always valid.
func (f *Fence) isValid(tx *txn) (bool, error) {
	if f == nil {
		return true, nil
	}
	return tx.queryRow("SELECT 1 FROM pharos_documents WHERE kind = ? AND name = ? AND revision = ? AND state = 'current'",
		[]any{f.Kind, f.Key, f.Revision}, new(int))
}
