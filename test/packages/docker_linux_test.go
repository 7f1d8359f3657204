package packages

import (
	"flag"
	"log/slog"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// fakeDocker emulates the docker commands that the manual uses.
type fakeDocker struct {
	t       *testing.T
	net     *network
	files   map[string]image // images that "docker load" can load, by file name
	images  map[string]image // loaded images, by tag
	volumes string
	running []*container
	proxies []*http.Server
}

// runSpec holds the arguments of "docker run".
type runSpec struct {
	Name, Image, Volume string
	Env, Ports          []string
}

func (e *fakeDocker) command(sh shell, args []string) {
	switch line := strings.Join(args, " "); {
	case strings.HasPrefix(line, "load -i "):
		e.images[e.files[args[2]].tag] = e.files[args[2]]
	case args[0] == "run":
		var s runSpec
		flags := flag.NewFlagSet("run", flag.ContinueOnError)
		flags.Bool("d", false, "")
		flags.Bool("read-only", false, "")
		flags.StringVar(&s.Name, "name", "", "")
		flags.StringVar(&s.Volume, "v", "", "")
		flags.Func("e", "", func(v string) error { s.Env = append(s.Env, v); return nil })
		flags.Func("p", "", func(v string) error { s.Ports = append(s.Ports, v); return nil })
		must(e.t, flags.Parse(args[1:]))
		s.Image = flags.Arg(0)
		e.run(s)
	case args[0] == "compose" && strings.HasSuffix(line, " up -d"):
		var all []runSpec
		sh.decode("docker-compose -f "+args[2]+` config --format json | jq '.services | to_entries | map({name: .key} + (.value | {image,
			volume: (.volumes[0] | "\(.source):\(.target)"), env: (.environment | to_entries | map("\(.key)=\(.value)")),
			ports: (.ports | map("\(.host_ip):\(.published):\(.target)"))}))'`, &all)
		for _, s := range all {
			e.run(s)
		}
	case line == "stop pharos", line == "rm pharos", args[0] == "compose" && strings.HasSuffix(line, " down"):
		e.down()
	default:
		e.t.Fatal("the stand-in does not know docker", line)
	}
}

func (e *fakeDocker) run(s runSpec) {
	img, ok := e.images[s.Image]
	if !ok {
		e.t.Fatalf("the image %s is not loaded", s.Image)
	}
	volume, target, _ := strings.Cut(s.Volume, ":")
	c := &container{image: img, name: s.Name, env: s.Env, volume: filepath.Join(e.volumes, volume), target: target}
	e.net.start(e.t, c)
	e.running = append(e.running, c)
	for _, port := range s.Ports {
		colon := strings.LastIndexByte(port, ':')
		l, err := net.Listen("tcp", port[:colon])
		must(e.t, err)
		proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: c.ip + port[colon:]})
		proxy.Transport, proxy.ErrorLog = &http.Transport{DisableKeepAlives: true}, slog.NewLogLogger(slog.DiscardHandler, 0)
		srv := &http.Server{Handler: proxy}
		e.proxies = append(e.proxies, srv)
		go func() { _ = srv.Serve(l) }()
		hostShell(e.t).await(": </dev/tcp/" + c.ip + "/" + port[colon+1:])
	}
}

func (e *fakeDocker) down() {
	for _, c := range e.running {
		c.stop(syscall.SIGTERM)
	}
	for _, p := range e.proxies {
		_ = p.Close()
	}
	e.running, e.proxies = nil, nil
}

// testDocker follows the manual's Docker Compose steps for file, or the plain Docker steps if file
// is empty.
func testDocker(t *testing.T, n *network, file string, last, next release) {
	t.Helper()
	page := manualTranscripts(t, "Run with Docker", 2)
	if file != "" {
		page = manualTranscripts(t, "Run with Docker Compose", 2)
		sh, config := hostShell(t).forRelease(next).withEnv("PHAROS_CLUSTER_SECRET=a"), "docker-compose -f "+file+" config"
		sh.checkFails("NACOS_AUTH_ENABLE=true PHAROS_PASSWORD= "+config, "set it to a ")
		sh.checkFails(config, "PHAROS_AUTH_MODE=observe")
		sh.run("NACOS_AUTH_ENABLE=true PHAROS_AUTH_MODE=observe " + config + " | grep 'PHAROS_AUTH_MODE: observe'")
	}
	e := &fakeDocker{t: t, net: n, files: map[string]image{}, images: map[string]image{}, volumes: t.TempDir()}
	defer e.down()
	for i, r := range []release{last, next} {
		e.files["pharos_"+r.version+"_linux_amd64.image.tar"] = r.image
		sh := hostShell(t).forRelease(r).withEnv("PHAROS_CLUSTER_SECRET=the secret of this test")
		sh.docker = e.command
		sh.runTranscript(strings.ReplaceAll(page[0], "compose.yaml", file))
		if i == 0 {
			sh.writeTestData()
		}
		sh.checkTestData()
		for _, c := range e.running {
			sh.checkVersion(c.pid, r)
			sh.checkOutput("stat -c %u /proc/"+c.pid, "65532")
			sh.checkFails("touch /proc/"+c.pid+"/root/probe", "Read-only")
			sh.logIn().await(`curl -fsS -m 30 --oauth2-bearer "$TOKEN" '` + c.ip + ":8848/nacos/v1/cs/configs?dataId=app&group=DEFAULT_GROUP'")
			if i > 0 {
				sh.await(c.exec + strings.Join(c.image.Check, " "))
			}
		}
		sh.runTranscript(page[1])
	}
}
