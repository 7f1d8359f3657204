// Package packages tests the release files that scripts/package builds, using the commands in
// docs/install.md. The make targets packages-check and packages-trial run these tests.
package packages
