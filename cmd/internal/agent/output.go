package agent

import (
	"errors"
	"os"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/cmd/internal/datadir"
)

// truncateInterval is how often an output file is emptied while a background process started by the
// command still has it open.
const truncateInterval = 5 * time.Second

// commandOutput captures a command's output in an unlinked file. A pipe would kill a daemon that
// inherited it as soon as the agent stopped reading or restarted.
type commandOutput struct{ reader, writer *os.File }

// newCommandOutput creates an output file in the temporary directory, or else in dir. It returns
// nil if both fail.
func newCommandOutput(dir string) *commandOutput {
	const pattern = ".pharos-agent-*"
	reader, err := os.CreateTemp("", pattern)
	if err != nil {
		if reader, err = os.CreateTemp(dir, pattern); err != nil {
			return nil
		}
	}
	writer, err := os.OpenFile(reader.Name(), os.O_WRONLY|os.O_APPEND, 0)
	_ = os.Remove(reader.Name()) // fails on Windows, where release removes the file
	if err != nil {
		_ = reader.Close()
		return nil
	}
	_ = datadir.TryLock(writer) // the lock lasts while any process has this file open
	return &commandOutput{reader, writer}
}

// head returns the first 1024 bytes of the output. If o is nil, it returns a note that the output
// was not captured.
func (o *commandOutput) head() string {
	if o == nil {
		return "command output was not captured; set TMPDIR to a directory that the agent can write to"
	}
	var b [1024]byte
	n, _ := o.reader.ReadAt(b[:], 0)
	return strings.TrimSpace(string(b[:n]))
}

// release closes the output file in the background once no process started by the command has it
// open, and truncates it periodically until then.
func (o *commandOutput) release() {
	_ = o.writer.Close()
	go func() {
		for errors.Is(datadir.TryLock(o.reader), datadir.ErrLocked) && o.reader.Truncate(0) == nil {
			time.Sleep(truncateInterval)
		}
		_ = o.reader.Close()
		_ = os.Remove(o.reader.Name())
	}()
}
