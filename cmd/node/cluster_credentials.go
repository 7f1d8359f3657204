package node

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"

	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/service/auth"
)

var (
	errNoSecret = errors.New("cluster mode requires a shared secret: " +
		"set pharos.cluster.secret or PHAROS_CLUSTER_SECRET to the same value on every node; to generate a secret, run: openssl rand -base64 32")
	errNoCommandSecret = errors.New("this command authenticates with the cluster secret, not with a user login, and no secret is set: " +
		"set PHAROS_CLUSTER_SECRET to the secret that the nodes already use, or pass a node's settings with --config")
)

// clusterSecret returns the secret that cluster nodes share. It falls back to the Nacos server
// identity, and returns "" if neither is configured.
func clusterSecret(set settings.Settings) (string, error) {
	if s := set.Cluster.Secret; s != "" {
		if err := auth.CheckClusterSecret(s); err != nil {
			return "", fmt.Errorf("pharos.cluster.secret: %w; to generate a secret, run: openssl rand -base64 32", err)
		}
		if len(s) < peer.MinSecret {
			return "", fmt.Errorf("pharos.cluster.secret: %w", peer.ErrWeakSecret)
		}
		return s, nil
	}
	key, value := set.Auth.IdentityKey, set.Auth.IdentityValue
	if err := auth.CheckIdentity(key, value); err != nil || key == "" {
		return "", err
	}
	if err := auth.CheckClusterSecret(value); err != nil {
		return "", fmt.Errorf("nacos.core.auth.server.identity.value: %w; change this value or set pharos.cluster.secret", err)
	}
	if len(value) < peer.MinSecret {
		return "", fmt.Errorf("%w: pharos.cluster.secret is not set, so nacos.core.auth.server.identity.value is used instead; set pharos.cluster.secret", peer.ErrWeakSecret)
	}
	return key + "\n" + value, nil
}

// peerCredentials returns the credentials with which nodes authenticate each other: certificates if
// they are configured, and otherwise the cluster secret.
func peerCredentials(set settings.Settings) (peer.Credentials, error) {
	if t := set.Cluster.TLS; t.Enabled || t.CertFile != "" {
		return mutualTLSCredentials(t)
	}
	secret, err := clusterSecret(set)
	if err != nil {
		return peer.Credentials{}, err
	}
	if secret == "" {
		return peer.Credentials{}, errNoSecret
	}
	return peer.SharedSecret(secret)
}

// commandCredentials returns the credentials for a command that calls the nodes of an existing
// cluster. If no secret is set, its error asks for the cluster's existing secret, because a newly
// generated secret would not work.
func commandCredentials(set settings.Settings) (peer.Credentials, error) {
	credentials, err := peerCredentials(set)
	if errors.Is(err, errNoSecret) {
		err = errNoCommandSecret
	}
	return credentials, err
}

func mutualTLSCredentials(t settings.PeerTLS) (peer.Credentials, error) {
	if t.CertFile == "" || t.KeyFile == "" || t.CAFile == "" {
		return peer.Credentials{}, errors.New("nacos.remote.peer.rpc.tls: mutual TLS between nodes requires certChainFile, certPrivateKey and trustCollectionCertFile; " +
			"set all three, or remove these settings and set pharos.cluster.secret")
	}
	pair, err := tls.LoadX509KeyPair(t.CertFile, t.KeyFile)
	if err != nil {
		return peer.Credentials{}, fmt.Errorf("nacos.remote.peer.rpc.tls: %w", err)
	}
	b, err := os.ReadFile(t.CAFile)
	if err != nil {
		return peer.Credentials{}, fmt.Errorf("nacos.remote.peer.rpc.tls.trustCollectionCertFile: %w", err)
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(b) {
		return peer.Credentials{}, fmt.Errorf("nacos.remote.peer.rpc.tls.trustCollectionCertFile: no PEM certificate found in %s", t.CAFile)
	}
	return peer.MutualTLS(pair, pool)
}
