//go:build !noui

// Package ui embeds the web console, whose build output is committed in dist.
package ui

import (
	"embed"
	"io/fs"
)

//go:embed all:dist
var dist embed.FS

// Files returns the console's files, with index.html at the root. It returns nil in a binary built
// with the noui tag.
func Files() fs.FS {
	sub, err := fs.Sub(dist, "dist")
	if err != nil { // occurs only for an invalid path
		return nil
	}
	return sub
}
