package configs

import (
	"strings"

	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config/apply"
	"github.com/pharos-registry/pharos/service/config/merge"
)

// maxChoices limits the conflicts that one merge resolves.
const maxChoices = 10_000

// parseChoices returns the choices in the "choices" parameter.
func parseChoices(f *form.Form) (all []merge.Choice) {
	known := map[string]merge.Choice{"": {}, "theirs": {Current: true}, "mine": {Other: true}, "both": {Current: true, Other: true}}
	for word := range strings.SplitSeq(f.Text("choices"), ",") {
		choice, ok := known[word]
		if !ok || len(all) == maxChoices {
			f.Keep(service.Errorf(service.BadParam, "choices must be a list of up to %d items, each theirs, mine, both or empty", maxChoices).At("choices"))
			return nil
		}
		all = append(all, choice)
	}
	return all
}

// mergeEdit combines an unpublished edit with the config's current version.
func (a *consoleWriteAPI) mergeEdit(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k, err := f.StoredConfigKey(a.Config)
	if err != nil {
		return nil, err
	}
	e := apply.Edit{
		Key: k, Type: f.Text("type"), BaseMD5: f.Text("baseMd5"), Base: f.Text("baseContent"), Content: f.Text("content"),
		Expect: parseExpect(&f), Choices: parseChoices(&f),
	}
	if f.Err != nil {
		return nil, f.Err
	}
	out, err := a.files.MergeEdit(q.Context(), form.Secrets(q, a.Masker), e)
	return a.writeResult(q, k, out, err)
}
