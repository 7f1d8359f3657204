package packages

import (
	"regexp"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/test/support/server"
)

func testFiles(t *testing.T, r release) {
	t.Helper()
	sh := hostShell(t).forRelease(r).withEnv("T=" + t.TempDir())
	sh.runTranscript(manualTranscripts(t, "Build the packages", 1)[0])
	sh.checkOutput("cut -c67- SHA256SUMS | sort", sh.run("ls | grep -v SHA256SUMS | sort"))

	const query = `rpm --dbpath "$T/db" -qp $LINUX.rpm `
	sum := sh.run("jq -r '.metadata.component.hashes[0].content' $LINUX.cdx.json")
	sh.run(`tar -xzf $LINUX.tar.gz -C "$T"; dpkg-deb -R $LINUX.deb "$T/deb"`)
	sh.run(`for root in "$T/deb" ` + r.image.root + `; do cmp "$T/$LINUX/pharos" "$root/usr/bin/pharos"; done`)
	sh.checkOutput(query+`--dump | awk '$1 == "/usr/bin/pharos" { print $4 }'`, sum)
	sh.checkOutput(`dpkg-deb -f $LINUX.deb Version; `+query+`--qf '%{EVR}'`, "1.0.0~rc.10-1\n1.0.0~rc.10-1")
	sh.checkOutput(query+"--configfiles", sh.run(`cat "$T/deb/DEBIAN/conffiles"`))
	// The commented-out examples in the packaged settings file must use existing keys.
	sh.run(`"$T/$LINUX/pharos" settings >"$T/keys"
		keys=$(grep -oP '^#\K[^ =]+' "$T/deb/etc/pharos/application.properties")
		for key in $keys; do grep -F "$key" "$T/keys"; done`)
	// The manual pages that the settings file and the unit refer to are in the package.
	sh.run(`cd "$T/deb"; pages=$(grep -ohP '/\Kusr/share/doc/\S+' etc/pharos/application.properties lib/systemd/system/pharos.service); ls $pages`)

	sh.checkOutput(`jq -r '.components[] | select(.purl | startswith("pkg:golang")).name' $LINUX.cdx.json | grep -vx stdlib | sort`,
		sh.run(`awk '/^======== [a-z]/ { print $2 }' "$T/$LINUX/THIRD-PARTY.txt" | sort`))
	sh.run(`grep pkg:npm/react@ $LINUX.cdx.json; grep 'Mozilla Public License' "$T/$LINUX/THIRD-PARTY.txt"`)
}

// testDockerfile runs the Dockerfile's build commands on a copy of its build context, and compares
// the result with the release's image. It packages the release's binary instead of compiling again.
func testDockerfile(t *testing.T, r release) {
	t.Helper()
	dir := t.TempDir()
	sh := hostShell(t).withEnv("T="+dir, "ROOT="+r.image.root, "BINARY="+r.image.root+"/usr/bin/pharos", "TARGETARCH=amd64", "VERSION="+r.version)
	sh.run(`cp -a --parents $(sed -n 's/^!//p' ` + dockerfile + `.dockerignore) "$T"`)
	sh.dir = dir
	_, steps, _ := strings.Cut(strings.ReplaceAll(readSource(t, dockerfile), "\\\n", ""), "\nCOPY . .\n")
	for _, m := range regexp.MustCompile(`(?m)^RUN (?:--mount=\S+ +)*(.*)`).FindAllStringSubmatch(steps, -1) {
		sh.withEnv("STEP=" + m[1]).run(`sh -c "$STEP"`)
	}
	const list = ` -mindepth 1 -printf '%P %U:%G %M\n' | sort`
	sh.checkOutput("find dist/rootfs"+list, sh.run(`find "$ROOT"`+list))
	sh.run(`diff -r dist/rootfs "$ROOT"`)
	sh.checkOutput("find dist -name '*.rpm' -o -name '*.deb'", "")
	sh.checkFails("FORMATS=msi scripts/package linux/amd64", "unsupported format")
}

// testVersions builds releases of a stub program in a temporary Git repository. The program prints
// the version values that scripts/build links in.
func testVersions(t *testing.T) {
	t.Helper()
	sh := hostShell(t).withEnv("FROM="+server.Root(), "LEVEL=1", "VERSION=", "OUT=", "BINARY=", "GIT_CONFIG_GLOBAL=/dev/null")
	sh.dir = t.TempDir()
	sh.run(`mkdir -p cmd/pharos docs/reference ui/dist scripts; cp -r "$FROM"/scripts/{build,goenv,package,packaging,monitoring} scripts
		touch LICENSE README.md docs/reference/a.md ui/dist/third-party.txt; echo /dist >.gitignore; go mod init example.test/tiny
		printf '%s\n' 'package main' 'const release = "1.2.3"' 'var stamped, commit string' \
			'func main() { println("stamped=" + stamped, "commit=" + commit) }' >cmd/pharos/version.go
		printf '%s\n' '## 1.2.3' '[a](reference/a.md#x), [b](#122), [c](../README.md), [d](https://example.com/d)' '## 1.2.2' old >docs/changelog.md
		git init -q; git config user.name Ann; git config user.email ann@example.com; git config maintenance.auto false
		git add .; git commit -qm One`)
	const (
		notes  = "\na (docs/reference/a.md#x), b (docs/changelog.md#122), c (README.md), [d](https://example.com/d)"
		packed = `dir=$(scripts/package linux/amd64); cat "$dir/RELEASE-NOTES.md"; tar -xzf "$dir"/*.tar.gz -C dist; dist/pharos_"${dir##*/}"_linux_amd64/pharos 2>&1`
	)
	commit := sh.run("git rev-parse HEAD")[:8]
	sh.checkOutput(packed, "# Pharos 1.2.3"+notes+"\nstamped= commit="+commit)
	sh.run("test -f dist/pharos_1.2.3_linux_amd64/docs/reference/a.md")
	sh.checkOutput(`tar -xzOf dist/1.2.3/pharos-1.2.3.tgz pharos/Chart.yaml | grep -E '^(version|appVersion):'`, "version: 1.2.3\nappVersion: 1.2.3")
	sh.checkFails("scripts/package linux/amd64", "is not empty")
	sh.checkFails("TOOLCHAIN= GOPROXY=off OUT=dist/offline scripts/package linux/amd64", "cannot look up the newest patch of Go")
	sh.checkFails("scripts/package plan9/amd64", "unsupported platform")
	sh.checkFails("VERSION=latest scripts/package linux/amd64", "invalid version")
	sh.checkFails("VERSION=1.3.0 scripts/package linux/amd64", "docs/changelog.md has no section")
	sh.checkFails("OUT=dist/arm BINARY=dist/pharos_1.2.3_linux_amd64/pharos scripts/package linux/arm64", "not a static linux/arm64 binary")
	sh.run("umask 077; OUT=dist/again scripts/package linux/amd64; diff dist/{1.2.3,again}/SHA256SUMS")
	sh.withEnv("VERSION=v1.2.2-rc.1").checkOutput(packed, "# Pharos 1.2.2-rc.1\nold\nstamped=1.2.2-rc.1 commit="+commit)

	// Build from a source archive that is unpacked inside another repository.
	sh.checkOutput("git archive --prefix=dist/source/ HEAD | tar -x; cd dist/source; "+packed, "# Pharos 1.2.3"+notes+"\nstamped= commit=")
	sh.run("! go version -m dist/source/dist/pharos_1.2.3_linux_amd64/pharos | grep vcs.revision")

	sh.run("echo changed >README.md")
	sh.withEnv("VERSION=2.0.0-dev.1").checkOutput(packed, "# Pharos 2.0.0-dev.1"+notes+"\nstamped=2.0.0-dev.1 commit="+commit+".dirty")
}

// testPlatforms checks that third-party tools can read the files of all platforms, and runs the
// arm64 binary in an emulator.
func testPlatforms(t *testing.T, r release) {
	t.Helper()
	dir := t.TempDir()
	sh := hostShell(t).forRelease(r).withEnv("T="+dir, "P=pharos_"+r.version, "SYFT_CHECK_FOR_APP_UPDATE=false")
	sh.run(`for f in *.tar.gz; do tar -xzf $f -C "$T"; done; unzip -q *.zip -d "$T"`)
	for platform := range strings.FieldsSeq("linux_amd64 linux_arm64 darwin_amd64 darwin_arm64 windows_amd64") {
		sh.checkOutput(`go version -m -json "$T/$P"_`+platform+`/pharos* | jq -r '.Settings | from_entries | .GOOS + "_" + .GOARCH'`, platform)
	}
	for arch, cpu := range map[string]string{"amd64": "x86_64", "arm64": "aarch64"} {
		sh := sh.withEnv("F=pharos_" + r.version + "_linux_" + arch)
		sh.checkOutput(`dpkg-deb -f $F.deb Architecture; rpm --dbpath "$T/db" -qp $F.rpm --qf '%{ARCH}'`, arch+"\n"+cpu)
		sh.checkOutput(`for as in oci docker; do
			skopeo --insecure-policy copy -q $as-archive:$F.image.tar "dir:$T/copy"; skopeo inspect "dir:$T/copy" | jq -r .Architecture
		done`, arch+"\n"+arch)
	}
	const modules = " -o purls | grep ^pkg:golang | grep -v /pharos | sort -u"
	sh.checkOutput("syft -q convert $LINUX.cdx.json"+modules, sh.run("syft -q oci-archive:$LINUX.image.tar"+modules))

	server.Spawn(t, dir, "qemu-aarch64-static", "pharos_"+r.version+"_linux_arm64/pharos", "--set", "pharos.auth.admin.password="+password)
	sh.writeTestData()
	sh.checkTestData()
}
