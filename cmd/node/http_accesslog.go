package node

import (
	"cmp"
	"path/filepath"

	"github.com/pharos-registry/pharos/cmd/internal/logging"
	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/middleware"
)

func accessLogPath(set *settings.Settings) string {
	return cmp.Or(set.Log.AccessTo, filepath.Join(set.Data.Dir, "access.log"))
}

// openAccessLog opens the HTTP access log, if it is enabled.
func (n *Node) openAccessLog() error {
	set := n.env.settings.Log
	if !set.Access {
		return nil
	}
	f, err := logging.OpenFile(accessLogPath(&n.env.settings), set.MaxSize, set.MaxTotal)
	if err != nil {
		return err
	}
	n.accessLog = middleware.NewAccessLog(f, n.masker)
	n.env.loops = append(n.env.loops, n.accessLog.Run)
	n.env.closers = append(n.env.closers, func() error {
		n.accessLog.Flush() // includes requests that completed during shutdown
		return f.Close()
	})
	return nil
}
