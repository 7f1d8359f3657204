package agent

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/cmd/internal/agent/internal/kubesync"
	"github.com/pharos-registry/pharos/service/naming"
)

// Kubernetes configures the sync of Kubernetes Services into the registry.
type Kubernetes struct {
	Name       string   `yaml:"name"`       // marks the instances of this sync
	Namespaces []string `yaml:"namespaces"` // Kubernetes namespaces; "*" means all
	Group      string   `yaml:"group"`
	Cluster    string   `yaml:"cluster"`
	Server     string   `yaml:"server"` // URL of the API server
	TokenFile  string   `yaml:"tokenFile"`
	CAFile     string   `yaml:"caFile"`
}

const (
	serviceAccountDir = "/var/run/secrets/kubernetes.io/serviceaccount/"
	catalogTimeout    = 10 * time.Second // limits a read of many instances from one server
)

var (
	syncName            = regexp.MustCompile(`^[\w.-]{1,24}$`)
	kubernetesNamespace = regexp.MustCompile(`^[a-z0-9][a-z0-9-]{0,62}$`)
)

func (k *Kubernetes) api() kubesync.API {
	return kubesync.API{Server: k.Server, TokenFile: k.TokenFile, CAFile: k.CAFile}
}

// podAPIServer returns the URL of the API server, or "" outside a pod.
func podAPIServer(lookupEnv func(string) (string, bool)) string {
	host, _ := lookupEnv("KUBERNETES_SERVICE_HOST")
	if host == "" {
		return ""
	}
	port, _ := lookupEnv("KUBERNETES_SERVICE_PORT")
	return "https://" + net.JoinHostPort(host, cmp.Or(port, "443"))
}

// FillSecret generates the missing values of the Helm chart's Secret, using the pod's service
// account. It returns the keys that it added.
func FillSecret(ctx context.Context, namespace, name string, lookupEnv func(string) (string, bool)) ([]string, error) {
	api := kubesync.API{Server: podAPIServer(lookupEnv), TokenFile: serviceAccountDir + "token", CAFile: serviceAccountDir + "ca.crt"}
	if api.Server == "" {
		return nil, errors.New("KUBERNETES_SERVICE_HOST is not set; run this command in a Kubernetes pod")
	}
	return api.FillSecret(ctx, namespace, name)
}

func (p *fileParser) validateKubernetes(n *yaml.Node, k *Kubernetes) {
	k.Group, k.Cluster = cmp.Or(k.Group, naming.DefaultGroup), cmp.Or(k.Cluster, naming.DefaultCluster)
	p.checkGroup(fieldNode(n, "group"), k.Group)
	p.checkCluster(fieldNode(n, "cluster"), k.Cluster)
	k.TokenFile = p.resolvePath(fieldNode(n, "tokenFile"), cmp.Or(k.TokenFile, serviceAccountDir+"token"))
	k.CAFile = p.resolvePath(fieldNode(n, "caFile"), cmp.Or(k.CAFile, serviceAccountDir+"ca.crt"))
	if !syncName.MatchString(k.Name) {
		p.reportMissing(fieldNode(n, "name"), "kubernetes requires a name that no other sync uses, with up to 24 characters from a-z, A-Z, 0-9 and _.-")
	}
	if len(k.Namespaces) == 0 {
		p.reportMissing(n, `kubernetes requires namespaces, such as [shop], or ["*"] for all`)
	}
	for i, namespace := range k.Namespaces {
		if !kubernetesNamespace.MatchString(namespace) && (namespace != kubesync.AllNamespaces || len(k.Namespaces) > 1) {
			p.errorf(itemNode(n, "namespaces", i), `invalid Kubernetes namespace %q; list namespace names, or only "*"`, namespace)
		}
	}
	k.Namespaces = slices.Compact(slices.Sorted(slices.Values(k.Namespaces)))
	k.Server = cmp.Or(k.Server, podAPIServer(p.lookupEnv))
	if !isHTTPURL(k.Server) || !strings.HasPrefix(k.Server, "https://") {
		p.reportMissing(fieldNode(n, "server"), "server must be the API server's URL, such as https://10.0.0.1:6443; it is optional only in a pod")
	}
}

func syncKubernetes(ctx context.Context, f *File, servers *serverPool, o Options) {
	k, api := f.Kubernetes, f.Kubernetes.api()
	api.Dial = o.Dial
	kubesync.Run(ctx, &kubesync.Options{
		Name: k.Name, API: api, Namespaces: k.Namespaces, Namespace: f.Namespace, Group: k.Group, Cluster: k.Cluster, Log: o.Log,
		NewReporter: func(task string) func(context.Context, error) bool { return newFailureLogger(o.Log, task).record },
		Call: func(ctx context.Context, method, path string, params url.Values) (body []byte, err error) {
			timeout := requestTimeout
			if method == http.MethodGet {
				timeout = catalogTimeout
			}
			err = servers.callClient(ctx, timeout, func(ctx context.Context, c *client.Client) (err error) {
				body, err = client.Raw(ctx, c, method, path, params, nil)
				return err
			})
			return body, err
		},
	})
}
