package form

import (
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
)

// SecretsChoice returns what a restore, an undo or an import does with secrets that would get an earlier value.
func (f *Form) SecretsChoice() config.SecretsChoice {
	choice := config.SecretsChoice(f.Text("secrets"))
	if choice != config.SecretsUndecided && choice != config.SecretsKeep && choice != config.SecretsRestore {
		f.Keep(service.Errorf(service.BadParam, "secrets must be keep or restore").At("secrets"))
	}
	return choice
}
