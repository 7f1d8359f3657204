package node

import (
	"path/filepath"

	"github.com/pharos-registry/pharos/cmd/logging"
	"github.com/pharos-registry/pharos/middleware"
)

// openAccessLog opens the HTTP access log, if it is enabled.
func (n *Node) openAccessLog() error {
	set := n.env.settings.Log
	if !set.Access {
		return nil
	}
	path := set.AccessTo
	if path == "" {
		path = filepath.Join(n.env.settings.Data.Dir, "access.log")
	}
	f, err := logging.OpenFile(path, set.MaxSize, set.MaxTotal)
	if err != nil {
		return err
	}
	n.accessLog = middleware.NewAccessLog(f)
	n.env.loops = append(n.env.loops, n.accessLog.Run)
	n.env.closers = append(n.env.closers, func() error {
		n.accessLog.Flush() // includes requests that completed during shutdown
		return f.Close()
	})
	return nil
}
