package persistence

import (
	"context"
	"encoding/binary"
	"errors"
)

// Annotation is metadata that is replicated through the Raft log with an op, such as the op's
// author. Every node that applies the op passes the data to the function given to ObserveAnnotated.
type Annotation struct {
	Data []byte

	// Logged is an output: the proposer sets it if the op's log entry includes the annotation. It
	// stays false for a write that bypasses the log, and while any member's LogVersion is below
	// FenceVersion.
	Logged bool
}

type annotationKey struct{}

// WithAnnotation returns a context whose write carries a.
func WithAnnotation(ctx context.Context, a *Annotation) context.Context {
	return context.WithValue(ctx, annotationKey{}, a)
}

// AnnotationOf returns the annotation of ctx, or nil.
func AnnotationOf(ctx context.Context) *Annotation {
	a, _ := ctx.Value(annotationKey{}).(*Annotation)
	return a
}

const (
	// annotatedOp is the code of a log entry of the form [code:2][length:4][annotation][entry].
	// The inner entry may be fenced.
	annotatedOp opCode = 3

	annotationHeaderBytes = 6
)

// Wrap returns a log entry with the annotation. Such an entry requires FenceVersion.
func (a *Annotation) Wrap(entry []byte) []byte {
	b := binary.BigEndian.AppendUint16(make([]byte, 0, annotationHeaderBytes+len(a.Data)+len(entry)), uint16(annotatedOp))
	b = binary.BigEndian.AppendUint32(b, uint32(len(a.Data))) //nolint:gosec // the log rejects far smaller entries
	return append(append(b, a.Data...), entry...)
}

// cutAnnotation splits an entry that Wrap created. Any other entry is returned unchanged, with a
// nil annotation.
func cutAnnotation(b []byte) (annotation, entry []byte, _ error) {
	if len(b) < annotationHeaderBytes || opCode(binary.BigEndian.Uint16(b)) != annotatedOp {
		return nil, b, nil
	}
	size, rest := binary.BigEndian.Uint32(b[2:]), b[annotationHeaderBytes:]
	if int64(size) > int64(len(rest)) {
		return nil, nil, errors.New("invalid annotation in a log entry")
	}
	return rest[:size], rest[size:], nil
}

// Hook is called before one phase of applying an op. The function that it returns is called after
// that phase, unless the op was rejected. Both run on the state machine's goroutine, so they must
// not block or write.
type Hook func(context.Context) (after func(context.Context, Result))

// Hooks surround the two phases of applying an annotated op. Either may be nil.
type Hooks struct {
	// Write surrounds the op within its transaction, and queries with its context read from that
	// transaction. It is called again if the transaction is retried.
	Write Hook
	// Notify surrounds the calls of the observers, after the commit.
	Notify Hook
}

// ObserveAnnotated registers the function that returns the hooks for each annotated log entry.
// Call it before the first write. It is not an option of Open, because the change history that
// provides fn depends on the DB.
func (d *DB) ObserveAnnotated(fn func(op Op, annotation []byte) Hooks) { d.hooksFor = fn }

type applyingKey struct{}

// Applying reports whether ctx belongs to a Hook. A hook sees all earlier entries of the log, and
// would deadlock if it waited for the log.
func Applying(ctx context.Context) bool { return ctx.Value(applyingKey{}) != nil }

// begin calls the hook, and returns the function to call after the phase. tx is nil after the commit.
func (h Hook) begin(tx *txn) func(Result) {
	if h == nil {
		return func(Result) {}
	}
	ctx := context.WithValue(context.Background(), applyingKey{}, tx)
	after := h(ctx)
	return func(r Result) { after(ctx, r) }
}
