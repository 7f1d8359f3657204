package settings

import (
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service/monitoring/doctor"
)

// Doctor holds the settings of the diagnostic checks.
type Doctor struct {
	MinFree int64    // pharos.doctor.min-free-disk: warning threshold in bytes
	Skip    []string // pharos.doctor.skip: IDs of checks whose findings are not reported
}

func defaultDoctor() Doctor { return Doctor{MinFree: 512 << 20} }

func (d *Doctor) keys() []settingDef {
	return []settingDef{
		{name: "pharos.doctor.min-free-disk", doc: "The doctor warns when the disk of the data directory has less free space than this.", value: size(&d.MinFree, 0, 1<<50)},
		{name: "pharos.doctor.skip", doc: "IDs of doctor checks to leave out of the report, such as `auth_open`.", value: doctorCheckList(&d.Skip)},
	}
}

func doctorCheckList(ptr *[]string) value {
	f, _ := list(ptr).(field[[]string])
	words := f.parse
	f.parse = func(s string) ([]string, error) {
		all, err := words(s)
		if err == nil && slices.ContainsFunc(all, func(id string) bool { return !doctor.Known(id) }) {
			err = errInvalidValue
		}
		return all, err
	}
	f.allowed = "a list of doctor check IDs, such as auth_open"
	return f
}

// Secrets returns the values to redact from text: all secret settings, and the health check
// command, whose arguments may contain a secret.
func (l *Loaded) Secrets() []string {
	all := []string{l.Settings.Naming.CheckCommand}
	for _, k := range allKeys(l.sections) {
		if k.secret {
			all = append(append(all, k.value.String()), strings.Split(k.value.String(), ",")...)
		}
	}
	return all
}
