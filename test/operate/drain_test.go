package operate

import (
	"context"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/wait"
)

const leavingIP, stayingIP = "10.2.0.1", "10.2.0.2"

// registerLongLived registers ephemeral instances that outlast the test without heartbeats.
func registerLongLived(t *testing.T, c *client.Client, name string, ips ...string) {
	t.Helper()
	for _, ip := range ips {
		_, err := client.Do[string](t.Context(), c, http.MethodPost, "/v2/ns/instance", url.Values{
			"serviceName": {name}, "ip": {ip}, "port": {"80"},
			"metadata": {"preserved.heart.beat.timeout=3600000,preserved.ip.delete.timeout=3600000"},
		})
		must(t, err)
	}
}

// awaitListed waits until the callers of a service get exactly the given addresses.
func awaitListed(t *testing.T, c *client.Client, name string, ips ...string) {
	t.Helper()
	wait.Equal(t, "the instances of "+name, strings.Join(ips, " "), func() string {
		list, err := client.Do[struct{ Hosts []struct{ IP string } }](t.Context(), c, http.MethodGet, "/v2/ns/instance/list", url.Values{"serviceName": {name}})
		if err != nil {
			return err.Error()
		}
		var listed []string
		for _, h := range list.Hosts {
			listed = append(listed, h.IP)
		}
		return strings.Join(listed, " ")
	})
}

// The manual's hook and its alternatives drain a pod with the application's password, and report
// failures in their exit codes.
func TestDrainRecipes(t *testing.T) {
	t.Parallel()
	need.Program(t, "curl")
	need.Program(t, "wget")
	d := newAuthWorkspace(t)
	admin, err := client.New(client.Options{Server: d.server.URL(""), User: "nacos", Password: password})
	must(t, err)
	operator := shell{t, []string{"HOME=" + d.home, "PHAROS_SERVER=" + d.server.URL(""), "PHAROS_USER=nacos", "PHAROS_PASSWORD=" + password}}
	secret := regexp.MustCompile(`(?m)^\S{30,}$`).FindString(operator.run("", "app", "create", "orders", ":DEFAULT_GROUP:discovery/orders=w"))
	inPod := func(ctx context.Context, line string) (exitCode int, output string) {
		cmd := exec.CommandContext(ctx, "sh", "-c", "exec "+strings.ReplaceAll(line, "pharos:8848", d.server.Addr()))
		cmd.Env = append(d.env(), "POD_IP="+leavingIP, "NACOS_PASSWORD="+secret, "PHAROS_USER=orders", "PHAROS_PASSWORD="+secret)
		out, _ := cmd.CombinedOutput() // the exit code reports any error
		return cmd.ProcessState.ExitCode(), string(out)
	}
	expect := func(line string, exitCode int, text string) {
		t.Helper()
		if got, out := inPod(t.Context(), line); got != exitCode || !strings.Contains(out, text) {
			t.Errorf("$ %s\nexit code %d: %s\nwant exit code %d with %q", line, got, out, exitCode, text)
		}
	}
	page, err := os.ReadFile("../../docs/rolling-updates.md")
	must(t, err)
	recipe := func(pattern string) string {
		return strings.Join(strings.Fields(regexp.MustCompile(pattern).FindString(string(page))), " ")
	}
	curl, wget, command := recipe("curl -[^`]+"), recipe(`wget -.+`), recipe(`pharos instance drain.+`)

	expect(curl, 22, "404")
	expect(command, 3, "no instance at "+leavingIP)
	registerLongLived(t, admin, "orders", leavingIP)
	expect(curl+" -d grace=0 -d timeout=1", 22, "409")
	expect(command+" --grace 0s --wait 2s --timeout 1500ms", 7, "timed out after 2 seconds")
	expect(command+" --grace 0s --wait 1s", 7, "no other instance can take over in orders")
	expect(command+":http", 2, "invalid port")
	expect(command+":", 2, "invalid port")
	expect(command+":80,", 2, "invalid port")
	expect(command+" --group G", 2, "remove --group")

	registerLongLived(t, admin, "orders", stayingIP)
	registerLongLived(t, admin, "billing", leavingIP, stayingIP)
	for _, line := range []string{curl + " -d grace=0", wget + "?grace=0", command + ":80 --grace 0s", command + ":20880,80 --grace 0s"} {
		expect(line, 0, "orders")
		awaitListed(t, admin, "orders", stayingIP)
		awaitListed(t, admin, "billing", leavingIP, stayingIP)
		expect(command+" --undo", 0, "restored")
		awaitListed(t, admin, "orders", leavingIP, stayingIP)
	}

	// Killing the hook ends the drain long before its grace period, so the next pod gets traffic.
	ctx, kill := context.WithCancel(t.Context())
	killed := make(chan struct{})
	go func() {
		defer close(killed)
		inPod(ctx, curl+" -d grace=599 -d timeout=600")
	}()
	awaitListed(t, admin, "orders", stayingIP)
	kill()
	wait.Receive(t, "the end of the hook", killed)
	wait.True(t, "the audit record of the interrupted drain", func() bool {
		log, err := admin.Download(t.Context(), "/v1/auth/audit", nil)
		return err == nil && strings.Contains(string(log), "the drain was interrupted")
	})
	registerLongLived(t, admin, "orders", leavingIP)
	awaitListed(t, admin, "orders", leavingIP, stayingIP)
}

func TestForcedDrainIsExplained(t *testing.T) {
	t.Parallel()
	d := newAuthWorkspace(t)
	admin, err := client.New(client.Options{Server: d.server.URL(""), User: "nacos", Password: password})
	must(t, err)
	registerLongLived(t, admin, "orders", leavingIP)
	run := func(line string) string {
		cmd := exec.CommandContext(t.Context(), "sh", "-c", line)
		cmd.Env = append(d.env(), "PHAROS_SERVER="+d.server.URL(""), "PHAROS_USER=nacos", "PHAROS_PASSWORD="+password)
		out, err := cmd.Output()
		must(t, err)
		return string(out)
	}
	const onlyStderr = " 2>&1 >/dev/null"
	d.server.WaitOnAllNodes("the first sample", func() bool {
		list, err := admin.Download(t.Context(), "/v3/admin/governance/sla/list", nil)
		return err == nil && strings.Contains(string(list), "orders")
	})
	if out := run("pharos instance drain --force --grace 0s " + leavingIP + onlyStderr); !strings.Contains(out, "Warning: orders: this change leaves no serving") {
		t.Errorf("no warning in %q", out)
	}
	var undo string
	wait.True(t, "the undo command", func() (found bool) {
		_, undo, found = strings.Cut(run("pharos alarm list"+onlyStderr), "To undo it:")
		return found
	})
	run(undo)
	awaitListed(t, admin, "orders", leavingIP)
}

func TestKeptDrainCommands(t *testing.T) {
	t.Parallel()
	d := newAuthWorkspace(t)
	admin, err := client.New(client.Options{Server: d.server.URL(""), User: "nacos", Password: password})
	must(t, err)
	env := []string{"PHAROS_SERVER=" + d.server.URL(""), "PHAROS_USER=nacos", "PHAROS_PASSWORD=" + password}
	expect := func(line string, exitCode int, text string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), "sh", "-c", line)
		cmd.Env = append(d.env(), env...)
		out, _ := cmd.CombinedOutput() // the exit code reports any error
		if got := cmd.ProcessState.ExitCode(); got != exitCode || !strings.Contains(string(out), text) {
			t.Errorf("$ %s\nexit code %d: %s\nwant exit code %d with %q", line, got, out, exitCode, text)
		}
		return string(out)
	}
	const drain, undo = "pharos instance drain " + leavingIP, "pharos instance drain " + leavingIP + " --undo -n public"
	token := regexp.MustCompile(`(?m)^\S{30,}$`).FindString(expect("pharos token create orders ':DEFAULT_GROUP:discovery/*=rw'", 0, ""))
	asApp := "PHAROS_USER=orders PHAROS_PASSWORD=" + token + " "

	registerLongLived(t, admin, "orders", leavingIP)
	expect(drain+" --keep", 7, "no other instance can take over in orders")
	registerLongLived(t, admin, "orders", stayingIP)
	expect(asApp+drain+" --grace 0s", 0, "The drain expires at 2")
	expect(asApp+drain+" --grace 0s --keep", 5, "public:*:naming/*")
	expect(drain+" --grace 0s --keep", 0, undo)
	expect(asApp+drain+" --grace 0s", 0, "because of a kept drain")
	expect(asApp+undo, 5, "public:*:naming/*")
	awaitListed(t, admin, "orders", stayingIP)
	expect("pharos instance list orders", 0, undo)
	expect("pharos explain instance orders "+leavingIP+":80", 7, undo)
	expect(undo, 0, "restored")
	awaitListed(t, admin, "orders", leavingIP, stayingIP)
	expect("pharos changes", 0, "started a kept drain of "+leavingIP)
	expect("pharos changes", 0, "ended the kept drain of "+leavingIP)

	expect(`curl -s $PHAROS_SERVER/v1/ns/instance -d "username=nacos&password=$PHAROS_PASSWORD&serviceName=db&port=3306&ephemeral=false&ip=`+leavingIP+`"`, 0, "ok")
	expect(drain+" --grace 0s", 7, "only partly drained: persistent and replicated instances are not drained (in db)")
	expect(drain+":80 --grace 0s", 0, "drained")

	expect("pharos instance drain [::1]:80 --keep --force --grace 0s", 0, "drained")
	expect("pharos instance drains -A", 0, "[::1]:80")
	expect("pharos instance drain ::1 --undo", 0, "restored")
	expect("pharos instance drain ::1 --undo", 3, "no instance at")
}
