package node

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/pharos-registry/pharos/cmd/internal/datadir"
	"github.com/pharos-registry/pharos/cmd/internal/peerkeys"
	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/monitoring/doctor"
)

var (
	errNoSecret = errors.New("cluster mode requires a shared secret if several nodes use embedded storage: " +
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

// peerAuthMethod is how the nodes of a cluster authenticate each other. Its value appears in the log.
type peerAuthMethod string

const (
	authByCertificate peerAuthMethod = "certificates"
	authBySecret      peerAuthMethod = "cluster secret"
	authByDatabase    peerAuthMethod = "keys in the external database"
	authAlone         peerAuthMethod = "none; no other node can join"
)

// peerAuth is the result of choosePeerAuth.
type peerAuth struct {
	method      peerAuthMethod
	credentials peer.Credentials // zero if the method uses the node's key
}

// usesNodeKey reports whether the nodes share no secret, so that each has a key of its own.
func (a *peerAuth) usesNodeKey() bool { return a.method == authByDatabase || a.method == authAlone }

// choosePeerAuth decides how the nodes authenticate each other, or returns the error that stops
// startup. It writes nothing. In order of preference, the nodes use certificates, the cluster secret,
// a server identity that is strong enough to be that secret, or the external database. A cluster of
// one needs none of these.
func choosePeerAuth(ctx context.Context, set *settings.Settings) (peerAuth, error) {
	if t := set.Cluster.TLS; t.Enabled || t.CertFile != "" {
		credentials, err := mutualTLSCredentials(t)
		return peerAuth{authByCertificate, credentials}, err
	}
	secret, err := clusterSecret(*set)
	switch {
	case secret != "":
		credentials, err := peer.SharedSecret(secret)
		return peerAuth{authBySecret, credentials}, err
	case set.Cluster.Secret != "":
		return peerAuth{}, err
	case set.Storage.External():
		return peerAuth{method: authByDatabase}, nil
	case isOnlyMember(ctx, set):
		return peerAuth{method: authAlone}, nil
	default:
		return peerAuth{}, cmp.Or(err, errNoSecret)
	}
}

// isOnlyMember reports whether an operator has listed exactly one member, and no other node has
// joined. A list from DNS or an address server does not count, because it may still be incomplete.
func isOnlyMember(ctx context.Context, set *settings.Settings) bool {
	src, join, err := memberSource(*set)
	if err != nil || len(join) > 0 || !src.Decides() {
		return false
	}
	listed, listErr := src.Load(ctx)
	joined, err := cluster.Known(filepath.Join(set.Data.Dir, datadir.Roster))
	return listErr == nil && err == nil && len(slices.Compact(slices.Sorted(slices.Values(slices.Concat(listed, joined))))) == 1
}

// openCredentials returns the credentials for the peer transport of the node at addr. If the nodes
// authenticate through the external database, it publishes this node's key.
func (p *clusterPart) openCredentials(ctx context.Context, addr string) (_ peer.Credentials, err error) {
	p.env.log.Info("node authentication", "method", string(p.env.inputs.peerAuth.method))
	if !p.env.inputs.peerAuth.usesNodeKey() {
		return p.env.inputs.peerAuth.credentials, nil
	}
	var exchange peerkeys.Exchange
	if p.env.inputs.peerAuth.method == authByDatabase {
		exchange = exchangeThrough(p.mainDB, addr)
	}
	if p.keys, err = peerkeys.Open(filepath.Join(p.env.settings.Data.Dir, datadir.Secrets), exchange); err != nil {
		return peer.Credentials{}, err
	}
	if exchange != nil {
		_ = p.keys.Sync(ctx) // Run tries again, and logs the error
		p.env.clusterLoops = append(p.env.clusterLoops, func(ctx context.Context) error {
			p.keys.Run(ctx, p.env.log)
			return nil
		})
	}
	return p.keys.Credentials()
}

func exchangeThrough(db *persistence.DB, addr string) peerkeys.Exchange {
	return func(ctx context.Context, key string) ([]string, error) { return db.ExchangePeerKeys(ctx, key, addr) }
}

// checkPeerAuth tells the doctor how the nodes authenticate each other, if they share no secret.
func (p *clusterPart) checkPeerAuth(self string, found *doctor.Findings) {
	switch p.env.inputs.peerAuth.method {
	case authAlone:
		found.Add("cluster_closed", "")
	case authByDatabase:
		found.Add("cluster_trusts_database", "")
		if err := p.keys.Err(); err != nil {
			found.Add("node_key_unpublished", self, "error", err.Error())
		}
	default:
	}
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
