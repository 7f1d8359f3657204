package node

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/pharos-registry/pharos/cmd/internal/databases"
	"github.com/pharos-registry/pharos/cmd/internal/datadir"
	"github.com/pharos-registry/pharos/cmd/internal/peering"
	"github.com/pharos-registry/pharos/cmd/internal/peerkeys"
	"github.com/pharos-registry/pharos/cmd/node/internal/keyhistory"
	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/controller"
	"github.com/pharos-registry/pharos/controller/dns"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/recoverycopy"
	"github.com/pharos-registry/pharos/persistence/seal"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/egress"
	"github.com/pharos-registry/pharos/service/config/mask"
	"github.com/pharos-registry/pharos/service/monitoring/notify"
	"github.com/pharos-registry/pharos/service/naming/health"
	"github.com/pharos-registry/pharos/service/operations/backup"
)

// inputs holds the objects that the startup checks build from the settings. The parts take these
// objects from here, so that no constructor can reject a setting that preflight accepted.
type inputs struct {
	keys    *seal.Keyring
	masker  *mask.Masker
	ldap    auth.Authenticator
	oidc    *auth.OIDCOptions
	tls     *tlsPart
	probes  map[string]health.Probe
	sender  notify.Sender
	dns     dns.Options
	backups backup.Store
	site    controller.Site // nil without a console
	self    string          // the address or host name that other nodes use

	keyHistory *keyhistory.History // nil if the token key is invalid

	// These fields are zero on a standalone server.
	memberSource cluster.Source
	join         []string
	peerAuth     peering.Auth
}

// startup runs the checks that decide whether a server starts, for both the server and preflight.
// The checks write nothing, and continue after a problem.
type startup struct {
	env        *env
	preflight  bool // no server will start
	ports      bool // check the ports
	nacosHolds bool // accept ports that are in use

	problems   []problem
	embeddedDB *persistence.DB // a rehearsal of the embedded database, or nil
	// mainDB is a rehearsal of the main database. It is nil if that database would not open, or if
	// the server is about to open it.
	mainDB   *persistence.DB
	external *persistence.External // mainDB if that is an external database with tables, and otherwise nil
	auth     *authPart             // the accounts in mainDB
	// recoveryCopy is the copy that a new data directory would be restored from, or nil.
	recoveryCopy *recoverycopy.Copy

	createsAdmin bool // pharos.auth.admin.password would create the first administrator
}

// problem is an error that stops the start, with the doctor check that reports it.
type problem struct {
	err    error
	check  string // "" means settings_invalid
	params []string
}

// check runs all startup checks. The caller must close s.env.
func (s *startup) check(ctx context.Context) {
	s.add(checkNacosSettings(s.env.loaded))
	s.checkNacosData()
	s.checkAuthChoice()
	usable := s.checkDataDir()
	open := databases.OpenEmbedded // migrates an older schema, without which the data cannot be counted
	if s.preflight || len(s.problems) > 0 {
		open = rehearseEmbedded
	}
	s.add(s.env.preserveStandaloneMode(ctx, open))
	if usable {
		s.checkDatabaseNotDropped(ctx)
	}
	s.buildInputs()
	s.buildClusterInputs(ctx)
	s.buildAuthInputs()
	s.checkLogFiles()
	if s.ports {
		s.checkPorts(ctx)
	}
	s.checkPeers(ctx)
	// A server that has no problem so far opens its databases, which runs the same steps as their
	// rehearsal.
	if s.preflight || len(s.problems) > 0 {
		s.rehearseStorage(ctx)
	}
}

// checkAuthChoice stops a production server whose settings do not select a client mode.
func (s *startup) checkAuthChoice() {
	if set := &s.env.settings; set.NeedsAuthChoice() {
		s.add(cmp.Or(s.env.loaded, &settings.Loaded{Settings: *set}).AuthChoiceError())
	}
}

// add records err, unless it is nil or already known, and reports whether it is non-nil.
func (s *startup) add(err error) bool { return s.addAs("", err) }

// addAs is like add, but names the doctor check that reports err, and its parameters.
func (s *startup) addAs(check string, err error, params ...string) bool {
	if err != nil && !slices.ContainsFunc(s.problems, func(p problem) bool { return p.err.Error() == err.Error() }) {
		s.problems = append(s.problems, problem{err, check, params})
	}
	return err != nil
}

// err joins all problems.
func (s *startup) err() error {
	all := make([]error, len(s.problems))
	for i, p := range s.problems {
		all[i] = p.err
	}
	return errors.Join(all...)
}

func (s *startup) buildInputs() {
	e, in, set := s.env, &s.env.inputs, &s.env.settings
	var err error
	e.limiter, err = newLimiter(e)
	s.add(err)
	e.egress, err = egress.New(set.Outbound.Allow, set.Outbound.Deny)
	s.add(err)
	in.keys, err = databases.Keys(set.Config)
	s.add(err)
	in.tls, err = loadTLS(e)
	s.add(err)
	in.probes, err = newProbes(e)
	s.add(err)
	in.sender, err = newSender(e)
	s.add(err)
	in.backups, err = databases.OpenBackupStore(set)
	s.add(err)
	in.site, err = openSite(e)
	s.add(err)
	if servesDNS(set) {
		in.dns, err = dnsOptions(e)
		s.add(err)
	}
	if in.masker, err = mask.New(set.Console.MaskKeys); err != nil {
		s.add(fmt.Errorf("pharos.console.mask.keys: %w", err))
	} else if !set.Console.Mask {
		in.masker = in.masker.OnRequest()
	}
}

func (s *startup) buildAuthInputs() {
	in, a := &s.env.inputs, &s.env.settings.Auth
	var err error
	in.keyHistory, err = loadKeyHistory(&s.env.settings, &in.peerAuth)
	s.add(err)
	s.add(auth.CheckIdentity(a.IdentityKey, a.IdentityValue))
	in.ldap, err = newLDAPAuthenticator(a)
	s.add(err)
	if a.SystemType == "oidc" {
		in.oidc, err = oidcOptions(&a.OIDC, s.env.egress)
		s.add(err)
	}
}

// peekSecretFile returns the key that auth.SecretFile would return, but stores no new key.
func peekSecretFile(path string) (string, error) {
	b, err := os.ReadFile(path) //nolint:gosec // the operator configures the directory
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return auth.DerivedSecret(rand.Text())
	}
	return strings.TrimSpace(string(b)), err
}

func (s *startup) buildClusterInputs(ctx context.Context) {
	in, set := &s.env.inputs, s.env.settings
	var err error
	if set.Cluster.Standalone {
		s.add(checkNotMember(set.Data.Dir))
		in.self, err = peering.DetectAddress(set.Cluster)
		s.add(err)
		return
	}
	in.peerAuth, err = peering.ChooseAuth(ctx, &set)
	s.add(err)
	if dir := filepath.Join(set.Data.Dir, datadir.Secrets); in.peerAuth.UsesNodeKey() || in.peerAuth.UsesDatabase() {
		if _, err := peerkeys.Borrow(dir); !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.ENOTDIR) {
			s.add(err)
		}
	}
	_, err = datadir.LoadNodeID(set.Data.Dir)
	s.add(err)
	if in.memberSource, in.join, err = peering.MemberSource(set); s.add(err) {
		in.memberSource = nil
		return
	}
	if in.self, err = peering.AdvertisedAddress(ctx, set, in.memberSource, in.join); s.add(err) {
		return
	}
	_, err = cluster.New(cluster.Options{ // without a transport, this only reads the address and the roster
		ID: "startup", Self: net.JoinHostPort(in.self, strconv.Itoa(set.Server.Port)), Roster: filepath.Join(set.Data.Dir, datadir.Roster),
		Logger: slog.New(slog.DiscardHandler), Meta: func() cluster.Meta { return cluster.Meta{} },
	})
	s.add(err)
}

// checkPorts opens all ports that the server requires, and closes them again.
func (s *startup) checkPorts(ctx context.Context) {
	var open []io.Closer // the ports also must not conflict with each other
	record := func(use string, port int, socket io.Closer, err error) {
		cause, _ := errors.AsType[*net.OpError](err)
		switch {
		case err == nil:
			open = append(open, socket)
		case cause == nil:
			s.add(err)
		case !s.nacosHolds || !isAddressInUse(err):
			s.addAs("port_taken", err, "use", use, "port", strconv.Itoa(port), "error", cause.Error())
		}
	}
	set := &s.env.settings
	for _, p := range requiredPorts(set) {
		l, err := s.env.listen(ctx, p.use, p.number)
		record(p.use, p.number, l, err)
	}
	if servesDNS(set) {
		sockets, err := listenDNS(ctx, dns.New(s.env.inputs.dns), &set.DNS)
		record("DNS", set.DNS.Port, sockets, err)
	}
	for _, socket := range open {
		s.add(socket.Close())
	}
}

type namedPort struct {
	use    string
	number int
}

// requiredPorts lists the ports at the bind address without which the server does not start.
func requiredPorts(set *settings.Settings) []namedPort {
	all := []namedPort{{"HTTP", set.Server.Port}, {"gRPC", set.Server.GRPCPort()}}
	if !set.Cluster.Standalone {
		all = append(all, namedPort{"peer", set.Server.PeerPort()})
	}
	return all
}

func isAddressInUse(err error) bool {
	const windows = syscall.Errno(10048) // WSAEADDRINUSE
	return errors.Is(err, syscall.EADDRINUSE) || errors.Is(err, windows)
}
