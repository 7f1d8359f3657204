package config

import (
	"context"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config/merge"
)

// importGuard applies a SecretsChoice to an import, which checks all configs before it writes the first. A nil
// importGuard accepts every config.
type importGuard struct {
	guard      *SecretGuard
	overwrites bool
	cleared    map[Key]string // the configs without an earlier secret, and the MD5 that each had at its check
}

func (s *Service) newImportGuard(opts *Importing) *importGuard {
	if opts.Secrets == nil {
		return nil
	}
	return &importGuard{guard: s.NewSecretGuard(*opts.Secrets), overwrites: opts.Policy == Overwrite, cleared: map[Key]string{}}
}

// describe returns the write that p makes and the MD5 of the content that it replaces. The write is nil if the
// import skips p.
func (g *importGuard) describe(ctx context.Context, p *Publish) (_ *secretWrite, md5 string, _ error) {
	if g == nil {
		return nil, "", nil
	}
	row, err := g.guard.s.readRow(ctx, p.Key)
	if err != nil || (row != nil && !g.overwrites) {
		return nil, "", service.Stored(err)
	}
	if row != nil {
		md5 = row.MD5
	}
	w := mainWrite(p.Key, p.NewType, row, merge.Content{Text: p.Content, DataKey: p.EncryptedKey})
	w.isFile = true
	return w, md5, nil
}

// check records the earlier secrets of p in g.guard.
func (g *importGuard) check(ctx context.Context, p *Publish) error {
	w, md5, err := g.describe(ctx, p)
	if w == nil {
		return err
	}
	known := len(g.guard.found)
	if _, err = g.guard.resolve(ctx, w); len(g.guard.found) == known {
		g.cleared[p.Key] = md5
	}
	return err
}

// resolve applies the choice to p just before it is planned, so that it also covers a rotation since the check.
func (g *importGuard) resolve(ctx context.Context, p *Publish) error {
	w, md5, err := g.describe(ctx, p)
	if w == nil {
		return err
	}
	if checked, ok := g.cleared[p.Key]; ok && checked == md5 {
		return nil
	}
	guard := g.guard.s.NewSecretGuard(g.guard.choice) // the history may have grown since the check
	c, err := guard.resolve(ctx, w)
	if c != w.next {
		p.Content, p.EncryptedKey, p.CASMD5 = c.Text, c.DataKey, md5
	}
	if err != nil || service.PlanOf(ctx).IsPreview() { // the check has already listed the secrets in the preview
		return err
	}
	return guard.Err(ctx)
}
