package controller

import (
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
)

// isDisabled reports whether the function mode disables module m. As in Nacos, the module's v1 and
// v2 routes then do not exist, and its v3 routes return an explanatory error.
func (a *API) isDisabled(m middleware.Module) bool {
	return m != middleware.Core && m == a.o.Off
}

// disabledHandler returns the handler for the v3 routes of a disabled module.
func disabledHandler(m middleware.Module) middleware.Handler {
	disabledModule, enabledModule := "naming", "config"
	if m == middleware.Config {
		disabledModule, enabledModule = enabledModule, disabledModule
	}
	return func(*middleware.Request) (any, error) {
		return nil, service.Errorf(service.Unsupported, "Current functionMode is `%s`, %s module is disabled.", enabledModule, disabledModule).
			Because("module_disabled")
	}
}
