// Package audit implements the audit log, an append-only record of changes, their authors, and
// denied requests. The log is stored in rotated files with one JSON object per line.
package audit

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/DeRuina/timberjack"

	"github.com/pharos-registry/pharos/consistency/stall"
)

// Values of Record.Outcome.
const (
	Done   = "done"
	Failed = "failed"
	Denied = "denied"
)

// Record is one entry of the audit log.
type Record struct {
	Time     time.Time         `json:"time"`
	User     string            `json:"user"`    // empty if no login was required
	Address  string            `json:"address"` // remote address of the socket
	Method   string            `json:"method"`
	Path     string            `json:"path"`
	Resource string            `json:"resource,omitempty"`
	Params   map[string]string `json:"params,omitempty"` // secrets are redacted
	Outcome  string            `json:"outcome"`
	Error    string            `json:"error,omitempty"`  // the error message returned to the caller
	Before   string            `json:"before,omitempty"` // MD5 of the old content
	After    string            `json:"after,omitempty"`  // MD5 of the new content
}

// Log is the audit log of one node. Denied requests, and failed requests that have neither a user
// nor a resource, go to a separate file, so that a flood of them cannot rotate out the records of
// changes.
type Log struct {
	path, deniedPath string
	onCall           *func(*Record, *Act)
	cleanFiles       *sync.Map // maps the path of each file known to contain no passwords to its fs.FileInfo

	mainFile, deniedFile *logFile
}

// logFile is a rotated file whose writers do not wait for a stalled disk.
type logFile struct {
	stall.Writer

	closer io.Closer
}

func (f *logFile) close() error {
	if err := f.Flush(); err != nil {
		return err
	}
	return f.closer.Close()
}

// megabyte is the unit in which the rotation library measures file sizes.
const megabyte = 1 << 20

// Open opens the log at path. The file is created on the first write. If path is audit.log, denied
// requests go to audit.denied.log. Files rotate at maxSize bytes, and each of the two logs retains
// about maxTotal bytes.
func Open(path string, maxSize, maxTotal int64) (*Log, error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return nil, err
	}
	ext := filepath.Ext(path)
	denied := strings.TrimSuffix(path, ext) + ".denied" + ext
	open := func(path string) *logFile {
		f := &timberjack.Logger{
			Filename:   path,
			MaxSize:    int(max(1, maxSize/megabyte)),
			MaxBackups: int(max(1, maxTotal/max(1, maxSize))),
			FileMode:   0o600,
		}
		return &logFile{stall.Writer{Out: f}, f}
	}
	return &Log{path: path, deniedPath: denied, mainFile: open(path), deniedFile: open(denied), cleanFiles: new(sync.Map)}, nil
}

// Append writes r to the file before it returns, unless the disk is slow. The record then waits in
// memory, or is dropped with an error if too many are waiting.
func (l *Log) Append(r Record) error {
	b, err := json.Marshal(r)
	if err != nil {
		return err
	}
	out := l.mainFile
	if r.Outcome == Denied || (r.Outcome == Failed && r.User == "" && r.Resource == "") { // any caller could flood the main log with failures on a public endpoint
		out = l.deniedFile
	}
	_, err = out.Write(append(b, '\n'))
	return err
}

// Close closes the files.
func (l *Log) Close() error {
	return errors.Join(l.mainFile.close(), l.deniedFile.close())
}

// Query selects records. A filter with its zero value matches every record, but Limit must be
// positive.
type Query struct {
	User     string // the authenticated user, or the username that a denied, unauthenticated request claimed
	Outcome  string
	Contains string // substring of the path or of a parameter value
	From, To time.Time
	Limit    int // maximum number of records; the newest are returned
}

// Matches reports whether q selects a record.
func (q Query) Matches(r *Record) bool {
	isDeniedAnonymous := r.User == "" && r.Outcome == Denied
	switch {
	case q.User != "" && r.User != q.User && (!isDeniedAnonymous || r.Params["username"] != q.User),
		q.Outcome != "" && r.Outcome != q.Outcome,
		!q.From.IsZero() && r.Time.Before(q.From),
		!q.To.IsZero() && r.Time.After(q.To):
		return false
	case q.Contains == "" || strings.Contains(r.Path, q.Contains):
		return true
	}
	for _, v := range r.Params {
		if strings.Contains(v, q.Contains) {
			return true
		}
	}
	return false
}

// lineBufferSize exceeds the size of any record. Longer lines are skipped when the log is read.
const lineBufferSize = 256 << 10

// Newest sorts records by time, newest first, and returns the first limit of them. Records with the
// same time, such as those of one request, have the same order on every page and every node.
func Newest(records []Record, limit int) []Record {
	slices.SortStableFunc(records, compareNewestFirst)
	return records[:min(len(records), limit)]
}

func compareNewestFirst(a, b Record) int {
	if order := b.Time.Compare(a.Time); order != 0 {
		return order
	}
	return cmp.Or(cmp.Compare(a.Path, b.Path), cmp.Compare(a.Resource, b.Resource), cmp.Compare(a.User, b.User), cmp.Compare(a.Address, b.Address))
}

// Find returns the newest records that match q, newest first. It calls redact on each
// record before matching it, so that a query cannot be used to guess a hidden value.
func (l *Log) Find(q Query, redact func(*Record)) ([]Record, error) {
	if l.mainFile.Flush() == nil { // otherwise, search the records that have reached the disk
		_ = l.deniedFile.Flush()
	}
	found := []Record{}
	for _, path := range []string{l.path, l.deniedPath} {
		records, err := searchLog(path, q, redact)
		if err != nil {
			return nil, err
		}
		found = append(found, records...)
	}
	return Newest(found, q.Limit), nil
}

// searchLog returns the newest matching records of a log and its rotated files, newest first. A
// record has the time at which its request arrived, so a slow request is stored after newer ones.
// The search therefore ends only at a file that was last written before the oldest result.
func searchLog(path string, q Query, redact func(*Record)) ([]Record, error) {
	files, err := logFiles(path)
	if err != nil {
		return nil, err
	}
	var found []Record
	for _, f := range files {
		if info, err := os.Stat(f); err == nil && len(found) == q.Limit && info.ModTime().Add(time.Second).Before(found[q.Limit-1].Time) {
			break // the second allows for coarse file times
		}
		records, err := searchFile(f, q, redact)
		if err != nil {
			return nil, err
		}
		slices.Reverse(records)
		found = Newest(append(found, records...), q.Limit)
	}
	return found, nil
}

// logFiles returns path and its rotated files, newest first. Rotated file names contain a
// timestamp, so they sort chronologically.
func logFiles(path string) ([]string, error) {
	ext := filepath.Ext(path)
	rotated, err := filepath.Glob(strings.TrimSuffix(path, ext) + "-*" + ext)
	if err != nil {
		return nil, err
	}
	slices.Sort(rotated)
	slices.Reverse(rotated)
	return append([]string{path}, rotated...), nil
}

// searchFile returns the newest q.Limit records of a file that match q, oldest first.
func searchFile(path string, q Query, redact func(*Record)) ([]Record, error) {
	f, err := os.Open(path) //nolint:gosec // the operator configures the path
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	return scanRecords(f, q, redact)
}

func scanRecords(in io.Reader, q Query, redact func(*Record)) ([]Record, error) {
	var found []Record
	lines := bufio.NewReaderSize(in, lineBufferSize)
	for {
		line, err := lines.ReadSlice('\n')
		var r Record
		valid := err == nil && json.Unmarshal(line, &r) == nil
		if valid {
			redact(&r)
		}
		if valid && q.Matches(&r) {
			if len(found) >= 2*q.Limit { // trim in batches to amortize the copying
				found = dropOldest(found, q.Limit)
			}
			found = append(found, r)
		}
		switch {
		case errors.Is(err, bufio.ErrBufferFull):
			err = skipLine(lines)
		case errors.Is(err, io.EOF): // an incomplete last line is ignored
			return dropOldest(found, q.Limit), nil
		}
		if err != nil && !errors.Is(err, io.EOF) {
			return nil, err
		}
	}
}

// dropOldest sorts records in the reverse order of Newest, and returns the last limit of them.
func dropOldest(records []Record, limit int) []Record {
	slices.SortStableFunc(records, func(a, b Record) int { return compareNewestFirst(b, a) })
	return slices.Delete(records, 0, max(0, len(records)-limit))
}

// skipLine discards the rest of a line that exceeds the buffer.
func skipLine(lines *bufio.Reader) error {
	for {
		_, err := lines.ReadSlice('\n')
		if !errors.Is(err, bufio.ErrBufferFull) {
			return err
		}
	}
}
