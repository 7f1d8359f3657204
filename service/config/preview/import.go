package preview

import (
	"context"
	"slices"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/changerequest"
)

// OfImport previews an import that overwrites existing configs. It omits the configs that the
// actor may not read, so that it does not reveal whether they exist. The validate function checks
// the content of each config.
func (s *Service) OfImport(ctx context.Context, actor changerequest.Actor, tenant string, file config.Source, secrets config.SecretsChoice,
	validate func(content string) error,
) (*service.Preview, error) {
	checkWritable := func(k config.Key) error {
		if !actor.Viewer.Allows(config.Resource(k), auth.Propose) {
			return service.Errorf(service.Forbidden, "no permission to write %s/%s", k.Group, k.DataID).
				Because("no_write_permission", "name", k.Group+"/"+k.DataID)
		}
		return nil
	}
	p, err := s.OfWrite(ctx, actor, "import", service.NamespaceID(tenant), func(ctx context.Context) error {
		_, err := s.o.Configs.Import(ctx, tenant, file, config.Importing{Policy: config.Overwrite, May: checkWritable, Look: validate, Secrets: &secrets})
		return err
	})
	if err != nil {
		return nil, err
	}
	isHidden := func(x service.Subject) bool {
		return !actor.Viewer.Sees(config.Resource(config.Key{Tenant: tenant, Group: x.Group, DataID: x.Name}))
	}
	p.Effects = slices.DeleteFunc(p.Effects, func(e service.Effect) bool { return isHidden(e.Subject) })
	p.EarlierSecrets = slices.DeleteFunc(p.EarlierSecrets, func(e service.EarlierSecrets) bool { return isHidden(e.Subject) })
	return p, nil
}
