package config

import (
	"context"
	"errors"
	"slices"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/textutil"
	"github.com/pharos-registry/pharos/service"
)

// Policy determines how an import or clone treats a config that already exists.
type Policy string

// The conflict policies, as spelled in requests.
const (
	Abort     Policy = "ABORT" // stop at the conflict; earlier configs remain imported
	Skip      Policy = "SKIP"
	Overwrite Policy = "OVERWRITE" // skip only a config that another request changes meanwhile
)

// Named identifies a config in an import result.
type Named struct {
	DataID string `json:"dataId"`
	Group  string `json:"group"`
}

// Imported is the result of an import or a clone.
type Imported struct {
	Succeeded         int     `json:"succCount"`
	Skipped           int     `json:"skipCount"`
	Failed            []Named `json:"failData,omitempty"`
	SkippedData       []Named `json:"skipData,omitempty"`
	UnrecognizedCount int     `json:"unrecognizedCount,omitempty"`
	Unrecognized      []Entry `json:"unrecognizedData,omitempty"`
}

// Errors that the HTTP adapters map to specific Nacos result codes.
var (
	// ErrNoNamespace means that the target namespace does not exist.
	ErrNoNamespace = errors.New("the namespace does not exist")
	// ErrMetadata means that the archive's metadata is invalid.
	ErrMetadata = errors.New("invalid archive metadata")
	// ErrNoConfigs means that there are no configs to import or clone, or that the file is not an
	// archive.
	ErrNoConfigs = errors.New("nothing to import")
	// ErrNoneChosen means that a clone request selected no configs.
	ErrNoneChosen = errors.New("no configs selected")
)

// Importing holds the options of an import.
type Importing struct {
	Policy Policy
	By     Author
	May    Permit                     // the permission check, called for every config before the first write
	Look   func(content string) error // a validation hook, called with each config's content before the first write; may be nil

	Secrets *SecretsChoice // for secrets that would get an earlier value; if nil, secrets are not compared, as in Nacos
}

// Import publishes the configs of an archive to a namespace. If any config cannot be read, nothing
// is published.
func (s *Service) Import(ctx context.Context, tenant string, file Source, opts Importing) (*Imported, error) {
	if err := s.checkNamespaceExists(ctx, tenant); err != nil {
		return nil, err
	}
	a, err := s.openArchive(ctx, file)
	if err != nil {
		return nil, err
	}
	defer a.close()
	secrets := s.newImportGuard(&opts)
	if err := a.check(s.ReadAhead(ctx, a.keys(tenant)), tenant, &opts, secrets); err != nil {
		return nil, err
	}
	keys := a.keys(tenant) // without the blank configs
	out, err := s.publishBatch(ctx, "import", keys, &opts, func(ctx context.Context, i int) (*Publish, error) {
		content, err := a.readContent(&a.configs[i])
		if err != nil {
			return nil, err
		}
		p := a.configs[i].toPublish(keys[i], content, opts.By)
		return p, secrets.resolve(ctx, p)
	})
	if err != nil {
		return nil, err
	}
	out.UnrecognizedCount, out.Unrecognized = len(a.unrecognized), a.unrecognized
	return out, nil
}

func (a *archive) keys(tenant string) []Key {
	keys := make([]Key, len(a.configs))
	for i := range a.configs {
		keys[i] = a.configs[i].key(tenant)
	}
	return keys
}

// check authorizes every config in the archive, verifies that its content can be read, and passes
// the content to opts.Look and to secrets. It drops blank configs from the archive.
func (a *archive) check(ctx context.Context, tenant string, opts *Importing, secrets *importGuard) error {
	for i := range a.configs {
		if err := opts.May(a.configs[i].key(tenant)); err != nil {
			return err
		}
	}
	job := JobOf(ctx)
	job.Expect(len(a.configs))
	err := a.forEachConfig(ctx, func(m *archivedConfig, content string) error {
		job.CountChecked()
		if opts.Look != nil {
			if err := opts.Look(content); err != nil {
				return err
			}
		}
		return secrets.check(ctx, m.toPublish(m.key(tenant), content, opts.By))
	})
	if err != nil || secrets == nil {
		return err
	}
	return secrets.guard.Err(ctx)
}

// Copied returns a clone request: a Publish of the content and all metadata of r under the key k.
// Canary versions are not included.
func Copied(r *Row, k Key, author Author) Publish {
	return Publish{
		Key: k, Content: r.Content, EncryptedKey: r.EncryptedDataKey, AppName: &r.AppName, Type: r.Type, ExactType: true, ExactTags: true,
		Desc: r.Desc, Tags: new(textutil.Deref(r.Tags)), Use: r.Use, Effect: r.Effect, Schema: r.Schema, Whole: true, By: author,
	}
}

// Chosen selects a config to clone by ID. Group and DataID, if not blank, rename the clone.
type Chosen struct {
	ID     int64
	Group  string
	DataID string
}

// Clone copies the content and metadata of configs into a namespace, without their canary versions.
// mayRead authorizes each source, and mayWrite each destination.
func (s *Service) Clone(ctx context.Context, tenant string, chosen []Chosen, policy Policy, author Author, mayRead, mayWrite Permit) (*Imported, error) {
	if len(chosen) == 0 {
		return nil, ErrNoneChosen
	}
	if err := s.checkNamespaceExists(ctx, tenant); err != nil {
		return nil, err
	}
	if err := s.o.Store.Current(ctx); err != nil { // another node may have just published a source
		return nil, service.Stored(err)
	}
	ids := make([]int64, len(chosen))
	byID := map[int64]Chosen{}
	for i, c := range chosen {
		ids[i], byID[c.ID] = c.ID, c
	}
	var from []int64
	var keys []Key // source keys, rewritten to destination keys below
	err := s.db.EachKey(ctx, persistence.ConfigExport{IDs: ids}, func(id int64, old Key) error {
		from, keys = append(from, id), append(keys, old)
		return nil
	})
	if err != nil {
		return nil, service.Stored(err)
	}
	if len(keys) == 0 {
		return nil, ErrNoConfigs
	}
	sources := slices.Clone(keys)
	for i, old := range sources {
		c := byID[from[i]]
		keys[i].Tenant = tenant
		if !isBlank(c.Group) {
			keys[i].Group = c.Group
		}
		if !isBlank(c.DataID) {
			keys[i].DataID = c.DataID
		}
		if err := mayRead(old); err != nil {
			return nil, err
		}
		if err := firstError(s.CheckKey(keys[i]), mayWrite(keys[i])); err != nil {
			return nil, err
		}
	}
	sourceCtx := s.ReadAhead(ctx, sources)
	return s.publishBatch(ctx, "clone", keys, &Importing{Policy: policy, By: author}, func(_ context.Context, i int) (*Publish, error) {
		row, err := s.Detail(sourceCtx, sources[i])
		if row == nil || err != nil {
			return nil, err
		}
		return new(Copied(row, keys[i], author)), nil
	})
}

func firstError(errs ...error) error {
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *Service) checkNamespaceExists(ctx context.Context, tenant string) error {
	if tenant == "" {
		return nil
	}
	t, err := s.db.Tenant(ctx, tenant)
	if err == nil && t == nil && s.o.Store.HasBarrier() && s.o.Store.Current(ctx) == nil { // another node may have just created it
		t, err = s.db.Tenant(ctx, tenant)
	}
	if err == nil && t == nil {
		return ErrNoNamespace
	}
	return service.Stored(err)
}
