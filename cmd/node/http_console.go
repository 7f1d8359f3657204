package node

import (
	"fmt"

	"github.com/pharos-registry/pharos/controller"
	"github.com/pharos-registry/pharos/controller/console"
	"github.com/pharos-registry/pharos/controller/site"
	"github.com/pharos-registry/pharos/service/operations/admin"
	"github.com/pharos-registry/pharos/ui"
)

// openSite loads the console's static files from the configured directory or from the binary. It
// returns nil if the console is disabled or was not built in.
func openSite(e *env) (controller.Site, error) {
	c := e.settings.Console
	if !c.UI {
		return nil, nil //nolint:nilnil // nil means no console
	}
	if c.Dir != "" {
		d, err := site.OpenDir(c.Dir)
		if err != nil {
			return nil, fmt.Errorf("pharos.console.dir: %w", err)
		}
		e.closers = append(e.closers, d.Close)
		return d, nil
	}
	files := ui.Files()
	if files == nil {
		e.log.Info("this binary was built without the console")
		return nil, nil //nolint:nilnil // nil means no console
	}
	s, err := site.New(files)
	if err != nil {
		return nil, fmt.Errorf("failed to load the embedded console: %w", err)
	}
	return s, nil
}

// consoleAbout returns the server information that the console needs before a user logs in.
func (n *Node) consoleAbout() console.About {
	s := n.env.settings
	a := console.About{
		Version: n.env.version, Nacos: admin.Compatible, Mode: n.env.mode(), Function: s.Server.Function, AuthSystem: s.Auth.SystemType,
		HasConfig: s.Server.HasConfig(), HasNaming: s.Server.HasNaming(),
		Port: n.cluster.ops.Port(), ContextPath: s.Server.ContextPath, MaxContent: s.Config.MaxContent, MaxImport: s.Limits.Upload,
		DNS: servesDNS(&s), MaskKeys: s.Console.MaskKeys, ParamCheck: s.Naming.ParamCheck,
	}
	if dev := n.env.dev; dev != nil {
		a.Dev, a.SampleData = true, dev.SampleData
	}
	a.Build = func() string { return "" }
	if n.site != nil {
		a.Build = n.site.Build
	}
	return a
}
