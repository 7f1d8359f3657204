package system

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
)

// state returns the settings that consoles need. Values are strings, or null if unset.
func (h *serverHandlers) state(*middleware.Request) (any, error) { return h.SetUp.State(), nil }

// stateV3 returns the settings that consoles need, and reports AI features as disabled so that the
// Nacos 3.2 console hides their menus.
func (h *serverHandlers) stateV3(*middleware.Request) (any, error) {
	state := h.SetUp.State()
	state["ai_enabled"], state["copilot_enabled"] = new("false"), new("false")
	return state, nil
}

func (h *serverHandlers) announcement(q *middleware.Request) (any, error) {
	f := form.Of(q)
	lang := f.Optional("language", "zh-CN")
	if strings.ContainsAny(lang, `/\`) || strings.Contains(lang, "..") {
		return nil, service.Errorf(service.BadParam, "Invalid filename")
	}
	return h.readConfFile("announcement_"+lang+".conf", announcements()[lang])
}

func (h *serverHandlers) guide(*middleware.Request) (any, error) {
	return h.readConfFile("console-guide.conf", "The console is disabled. Set nacos.console.ui.enabled=true to enable it.")
}

// announcements returns the default console announcement for each language.
func announcements() map[string]string {
	return map[string]string{
		"zh-CN": "本服务由 Pharos 提供。在生产环境中请开启鉴权：nacos.core.auth.enabled=true。",
		"en-US": "This server runs Pharos. In production, enable authentication with nacos.core.auth.enabled=true.",
	}
}

// maxConfFileBytes limits the size of an announcement or guide file.
const maxConfFileBytes = 64 << 10

// readConfFile responds with the content of a file in the conf directory. If the file is missing,
// too large or not a regular file, it responds with def, or with null if def is empty.
func (h *serverHandlers) readConfFile(name, def string) (any, error) {
	path := filepath.Join(h.SetUp.ConfDir, name)
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) || (err == nil && (!info.Mode().IsRegular() || info.Size() > maxConfFileBytes)) {
		if def == "" {
			return dialect.RestOK(nil), nil
		}
		return dialect.RestOK(def), nil
	}
	b, err := os.ReadFile(path) //nolint:gosec // callers pass fixed or validated names
	if err != nil {
		return nil, service.Wrap(service.Internal, err, "failed to read the announcement or guide file")
	}
	return dialect.RestOK(string(b)), nil
}

func (h *serverHandlers) announcementV3(q *middleware.Request) (any, error) {
	lang := q.Params.Get("language")
	if lang != "" && announcements()[lang] == "" {
		return dialect.Failed("Unsupported language: " + lang), nil
	}
	return dialect.Unwrapped(h.announcement)(q)
}
