package controller

import (
	"embed"
	"io/fs"
)

//go:embed api.txt */api*.txt */*/api*.txt
var descriptions embed.FS

// Descriptions returns the api*.txt files, each of which documents the endpoints of its package.
// The top-level api.txt explains their syntax.
func Descriptions() fs.FS { return descriptions }
