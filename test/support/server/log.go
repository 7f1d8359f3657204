package server

import (
	"bytes"
	"fmt"
	"sync"
)

// logBuffer collects the output of the process. It is safe for concurrent use.
type logBuffer struct {
	shared *logBuffer // if set, also receives the output

	mu  sync.Mutex // guards the following fields
	buf bytes.Buffer
}

func (l *logBuffer) Write(p []byte) (int, error) {
	if l.shared != nil {
		_, _ = l.shared.Write(p) // never fails
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buf.Write(p)
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buf.String()
}

func (l *logBuffer) tail(n int) string {
	s := l.String()
	return s[max(0, len(s)-n):]
}

var _ fmt.Stringer = (*logBuffer)(nil)
