// Package peerkeys authenticates the nodes of a cluster that has no secret. Each node has a private
// key in its data directory, and trusts the public keys of the processes that have proved write
// access to the external database. The database holds nothing secret.
//
// A node stores the trusted keys in its data directory, and forgets a key only while it can read
// the database. The cluster therefore keeps working during an outage, even if its nodes restart.
package peerkeys

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/persistence/atomicfile"
	"github.com/pharos-registry/pharos/service/auth"
)

const (
	keyFile     = "peer.key"     // the node's private key
	trustedFile = "peer.trusted" // the public keys of its peers, one per line

	exchangeInterval = 15 * time.Second // a quarter of the lifetime of a published key
	retryInterval    = 5 * time.Second
	exchangeTimeout  = 3 * time.Second
	// minExchangeGap limits the load on the database that connections with unknown keys cause.
	minExchangeGap = 100 * time.Millisecond
	// forgetAfter is how long a key stays trusted although the database shows no proof for it. The
	// key's node may be restarting, or be the only node that cannot reach the database.
	forgetAfter = 5 * time.Minute
)

// Exchange publishes a public key, and returns the keys whose owners have proved write access.
type Exchange func(ctx context.Context, key string) (proven []string, err error)

// Ring holds a private key and the public keys that its owner trusts.
type Ring struct {
	private  ed25519.PrivateKey
	public   string
	file     string   // stores the trusted keys; "" if they are not stored
	saved    string   // the content of file
	exchange Exchange // nil if the trusted keys never change
	wanted   chan struct{}

	mu      sync.Mutex           // guards the following fields
	trusted map[string]time.Time // when each key's proof was first missing; zero if it is not missing
	next    chan struct{}        // closed when the next exchange that starts has ended
	err     error                // why the last exchange failed
}

func newRing(secret string, exchange Exchange) *Ring {
	seed := sha256.Sum256([]byte(secret))
	private := ed25519.NewKeyFromSeed(seed[:])
	return &Ring{
		private: private, public: hex.EncodeToString(private[ed25519.SeedSize:]), exchange: exchange,
		wanted: make(chan struct{}, 1), trusted: map[string]time.Time{}, next: make(chan struct{}),
	}
}

// Open returns the ring of the node that stores its secrets in dir, and creates the private key on
// first use. If exchange is nil, the ring trusts only its own key.
func Open(dir string, exchange Exchange) (*Ring, error) {
	secret, err := auth.SecretFile(filepath.Join(dir, keyFile))
	if err != nil {
		return nil, fmt.Errorf("failed to load this node's key: %w", err)
	}
	r, err := parse(dir, secret, exchange)
	if err == nil && exchange == nil {
		clear(r.trusted)
	}
	return r, err
}

// Borrow returns the ring that a node has stored in dir, for use by a command. It writes nothing.
func Borrow(dir string) (*Ring, error) {
	secret, err := os.ReadFile(filepath.Join(dir, keyFile)) //nolint:gosec // the operator configures the directory
	if err != nil {
		return nil, err
	}
	return parse(dir, strings.TrimSpace(string(secret)), nil)
}

// Temporary returns a ring with a new key that is never stored.
func Temporary(exchange Exchange) *Ring { return newRing(rand.Text(), exchange) }

func parse(dir, secret string, exchange Exchange) (*Ring, error) {
	const minSecret = 32 // anyone could compute the key of a truncated file
	if len(secret) < minSecret {
		return nil, fmt.Errorf("%s does not contain a valid key; delete the file to generate a new key", filepath.Join(dir, keyFile))
	}
	r := newRing(secret, exchange)
	r.file = filepath.Join(dir, trustedFile)
	b, err := os.ReadFile(r.file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("failed to load the keys of the other nodes: %w", err)
	}
	r.saved = string(b)
	for key := range strings.FieldsSeq(r.saved) {
		r.trusted[key] = time.Time{}
	}
	return r, nil
}

// Credentials returns the credentials for the peer transport.
func (r *Ring) Credentials() (peer.Credentials, error) { return peer.TrustedKeys(r.private, r.trusts) }

// trusts reports whether key is trusted. For an unknown key, it waits for Run to make an exchange.
func (r *Ring) trusts(ctx context.Context, key ed25519.PublicKey) bool {
	text := hex.EncodeToString(key)
	known, next := r.lookUp(text)
	if known || r.exchange == nil {
		return known
	}
	select {
	case r.wanted <- struct{}{}:
	default:
	}
	select {
	case <-next:
	case <-ctx.Done():
	}
	known, _ = r.lookUp(text)
	return known
}

func (r *Ring) lookUp(key string) (known bool, next <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, known = r.trusted[key]
	return known || key == r.public, r.next
}

// Err returns the reason why the last exchange failed, or nil.
func (r *Ring) Err() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.err
}

// Run makes an exchange periodically and whenever an unknown key appears, until ctx is canceled.
func (r *Ring) Run(ctx context.Context, log *slog.Logger) {
	logged := false
	for r.exchange != nil {
		interval := exchangeInterval
		if r.Err() != nil {
			interval = retryInterval
		}
		select {
		case <-ctx.Done():
			return
		case <-r.wanted:
		case <-time.After(interval):
		}
		err := r.Sync(ctx)
		if err != nil && !logged && ctx.Err() == nil {
			log.Warn("failed to exchange node keys through the external database; only known nodes can connect", "error", err,
				"hint", "let the database user write to the database, or set pharos.cluster.secret on every node")
		}
		logged = err != nil
		select {
		case <-ctx.Done():
		case <-time.After(minExchangeGap):
		}
	}
}

// Sync makes one exchange and stores the trusted keys. Do not call it while Run is running.
func (r *Ring) Sync(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()
	r.mu.Lock()
	done := r.next
	r.next = make(chan struct{})
	r.mu.Unlock()
	defer close(done)
	proven, err := r.exchange(ctx, r.public)
	if text := r.update(proven, err); r.file != "" && text != r.saved {
		if err := atomicfile.Write(r.file, []byte(text)); err != nil {
			return err
		}
		r.saved = text
	}
	return err
}

// update applies the result of an exchange, and returns the trusted keys in their stored form.
func (r *Ring) update(proven []string, err error) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.err = err
	for _, key := range proven {
		r.trusted[key] = time.Time{}
	}
	for key, missingSince := range r.trusted {
		switch {
		case err != nil || slices.Contains(proven, key): // during an outage, no node can renew its proof
			r.trusted[key] = time.Time{}
		case missingSince.IsZero():
			r.trusted[key] = time.Now()
		case time.Since(missingSince) >= forgetAfter:
			delete(r.trusted, key)
		}
	}
	return strings.Join(slices.Sorted(maps.Keys(r.trusted)), "\n")
}
