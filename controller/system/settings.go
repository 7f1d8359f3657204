package system

import (
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
)

// Settings is the server's effective configuration.
type Settings struct {
	Sections []SettingsSection `json:"sections"`
	Derived  []Setting         `json:"derived"`
}

// SettingsSection is a titled group of settings.
type SettingsSection struct {
	Title string    `json:"title"`
	Items []Setting `json:"items"`
}

// Setting is a configured or derived value.
type Setting struct {
	Key    string `json:"key"`
	Value  string `json:"value"` // masked if it is a secret
	Source string `json:"source,omitempty"`
	Secret bool   `json:"secret,omitempty"`
	Doc    string `json:"doc,omitempty"`
}

func (h *serverHandlers) getSettings(*middleware.Request) (any, error) {
	if h.SetUp.Settings == nil {
		return nil, service.Errorf(service.Unsupported, "settings are not available on this node")
	}
	return h.SetUp.Settings(), nil
}
