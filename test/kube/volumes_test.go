package kube

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/test/wait"
)

const apiServer = "https://" + nodeIP + ":6443"

// provisioner stands in for a storage driver. It gives each claim a tmpfs of the requested size.
// Like a new disk, the tmpfs belongs to root and contains lost+found.
type provisioner struct{ client *http.Client }

// claim holds the fields of a PersistentVolumeClaim that the provisioner uses.
type claim struct {
	Metadata struct{ Name, Namespace, UID string }
	Spec     struct {
		AccessModes                  []string
		StorageClassName, VolumeName string
		Resources                    struct{ Requests struct{ Storage string } }
	}
}

// volumeDir returns the directory of the volume of the claim with the given UID.
func volumeDir(uid string) string { return stateDir + "/volumes/" + uid }

// startProvisioner creates the default StorageClass, and provisions claims until the process exits.
func startProvisioner(sh shell) {
	sh.t.Helper()
	sh.apply(`{"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "provisioner": "pharos.test/tmpfs",
		"metadata": {"name": "tmpfs", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}}}`)
	certificates, err := os.ReadFile(stateDir + "/apiserver.crt")
	must(sh.t, err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(certificates)
	p := provisioner{&http.Client{Timeout: wait.Limit, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}}}
	go func() {
		for range time.Tick(time.Second) {
			if err := p.provisionAll(); err != nil {
				fmt.Fprintln(os.Stderr, "provisioner:", err)
			}
		}
	}()
}

func (p provisioner) provisionAll() error {
	var claims struct{ Items []claim }
	if err := p.call(http.MethodGet, "persistentvolumeclaims", nil, &claims); err != nil {
		return err
	}
	for _, c := range claims.Items {
		if _, err := os.Stat(volumeDir(c.Metadata.UID)); err == nil || c.Spec.VolumeName != "" {
			continue
		}
		if err := p.provision(c); err != nil {
			return fmt.Errorf("claim %s: %w", c.Metadata.Name, err)
		}
	}
	return nil
}

func (p provisioner) provision(c claim) error {
	dir, size := volumeDir(c.Metadata.UID), c.Spec.Resources.Requests.Storage
	options := "mode=755,size=" + strings.TrimSuffix(size, "i") // for tmpfs, M means Mi
	if out, err := exec.CommandContext(context.Background(), "mount", "--mkdir", "-t", "tmpfs", "-o", options, "volume", dir).CombinedOutput(); err != nil {
		return fmt.Errorf("mount: %w: %s", err, out)
	}
	if err := os.Mkdir(dir+"/lost+found", 0o700); err != nil {
		return err
	}
	type object = map[string]any
	anyNode := object{"matchExpressions": []object{{"key": "kubernetes.io/hostname", "operator": "Exists"}}}
	return p.call(http.MethodPost, "persistentvolumes", object{
		"metadata": object{"name": c.Metadata.UID},
		"spec": object{
			"accessModes": c.Spec.AccessModes, "storageClassName": c.Spec.StorageClassName,
			"capacity": object{"storage": size}, "local": object{"path": dir},
			"claimRef":     object{"name": c.Metadata.Name, "namespace": c.Metadata.Namespace, "uid": c.Metadata.UID},
			"nodeAffinity": object{"required": object{"nodeSelectorTerms": []object{anyNode}}},
		},
	}, &struct{}{})
}

// call sends a request to the core API group, and decodes the response.
func (p provisioner) call(method, path string, request, response any) error {
	body, err := json.Marshal(request)
	if err != nil {
		return err
	}
	req, err := http.NewRequest(method, apiServer+"/api/v1/"+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header = http.Header{"Authorization": {"Bearer test"}, "Content-Type": {"application/json"}}
	resp, err := p.client.Do(req)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		return err
	}
	if resp.StatusCode >= http.StatusMultipleChoices {
		return fmt.Errorf("%s %s: %s: %s", method, path, resp.Status, text)
	}
	return json.Unmarshal(text, response)
}
