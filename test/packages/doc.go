// Package packages tries the files that scripts/package builds, by the commands of
// docs/install.md. The make targets packages-check and packages-trial run it.
package packages
