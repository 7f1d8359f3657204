package agent

import (
	"os"
	"strings"
	"time"
)

// truncateInterval is how often a daemon's output is discarded.
const emptyEvery = 5 * time.Second

// commandOutput captures a command's output in an unlinked file. A pipe would kill a daemon that
// inherited it as soon as the agent stopped reading or restarted.
type output struct{ ours, theirs *os.File }

// newCommandOutput returns nil if it cannot create a file in the temporary directory or in dir.
func newOutput(dir string) *output {
	const pattern = ".pharos-agent-*"
	ours, err := os.CreateTemp("", pattern)
	if err != nil {
		if ours, err = os.CreateTemp(dir, pattern); err != nil {
			return nil
		}
	}
	theirs, err := os.OpenFile(ours.Name(), os.O_WRONLY|os.O_APPEND, 0)
	_ = os.Remove(ours.Name()) // fails on Windows; see release
	if err != nil {
		_ = ours.Close()
		return nil
	}
	tryLock(theirs) // the lock lasts while any process has this file open
	return &output{ours, theirs}
}

// head returns the first 1024 bytes of the output. o may be nil.
func (o *output) head() string {
	if o == nil {
		return "command output was not captured; set TMPDIR to a directory that the agent can write to"
	}
	var b [1024]byte
	n, _ := o.ours.ReadAt(b[:], 0)
	return strings.TrimSpace(string(b[:n]))
}

// release closes the file once no daemon has it open, and truncates it periodically until then.
func (o *output) release() {
	_ = o.theirs.Close()
	go func() {
		for !tryLock(o.ours) && o.ours.Truncate(0) == nil {
			time.Sleep(emptyEvery)
		}
		_ = o.ours.Close()
		_ = os.Remove(o.ours.Name())
	}()
}
