package server

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
)

// Install copies a program into a directory page by page, for measuring its memory. Of a file
// that was written in larger pieces, as by a linker, the system maps such pieces as a whole,
// and all of each counts as resident, used or not.
func Install(program, dir string) (path string, err error) {
	b, err := os.ReadFile(program)
	if err != nil {
		return "", fmt.Errorf("install: %w", err)
	}
	path = filepath.Join(dir, filepath.Base(program))
	f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_EXCL, 0o700)
	if err != nil {
		return "", fmt.Errorf("install: %w", err)
	}
	for page := range slices.Chunk(b, os.Getpagesize()) {
		if _, err = f.Write(page); err != nil {
			break
		}
	}
	return path, errors.Join(err, f.Close())
}
