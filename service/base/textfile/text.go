package textfile

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/pharos-registry/pharos/persistence/textutil"
)

const bomUTF8 = "\ufeff"

// Read reads a file of at most limit bytes and decodes it as UTF-8, or as UTF-16 if it has that
// byte order mark. It returns when ctx is canceled, even if path is a pipe.
func Read(ctx context.Context, path string, limit int64) (string, error) {
	type result struct {
		b   []byte
		err error
	}
	done := make(chan result, 1)
	go func() { // opening a pipe cannot be interrupted
		f, err := os.Open(path) //nolint:gosec // the user chooses the file
		if err != nil {
			done <- result{nil, err}
			return
		}
		stop := context.AfterFunc(ctx, func() { _ = f.Close() })
		b, err := io.ReadAll(io.LimitReader(f, limit+1))
		if stop() {
			_ = f.Close() // the file was only read
		}
		done <- result{b, err}
	}()
	var r result
	select {
	case r = <-done:
	case <-ctx.Done():
	}
	switch {
	case ctx.Err() != nil:
		return "", context.Cause(ctx)
	case r.err != nil:
		return "", r.err
	case int64(len(r.b)) > limit:
		return "", Fault{File: path, Cause: fmt.Sprintf("the file is larger than %d bytes", limit)}
	}
	return Text(path, r.b)
}

// Text decodes a file as UTF-8, or as UTF-16 if it has that byte order mark. Line endings are
// preserved. Any other encoding is a Fault, because a wrong guess would store corrupted characters
// permanently.
func Text(name string, b []byte) (string, error) {
	text, err := textutil.Decode(b)
	if e, ok := errors.AsType[*textutil.DecodeError](err); ok {
		return "", Fault{name, e.Line, "the file " + e.Cause.Error()}
	}
	return text, err
}
