//go:build noui

// Package ui embeds the web console. The noui build tag omits it.
package ui

import "io/fs"

// Files returns nil, because this binary was built without the console.
func Files() fs.FS { return nil }
