package config

import (
	"strconv"
	"strings"
)

// maxTouched limits the configs listed in one audit log record.
const maxTouched = 20

// Touched is an audit collector for a request that selects configs by ID or in a file. It records
// the affected configs with their MD5s.
type Touched struct {
	service *Service
	keys    []Key    // the first maxTouched configs
	md5s    []string // the previous MD5 for each key; empty for a new config
	count   int      // the total number of configs
}

// Touched returns an empty Touched.
func (s *Service) Touched() *Touched { return &Touched{service: s} }

// Watch returns a Permit that calls authorize and records each config that it allows. Operations
// authorize all configs before writing, so the recorded MD5s predate the change.
func (t *Touched) Watch(authorize Permit) Permit {
	return func(k Key) error {
		if err := authorize(k); err != nil {
			return err
		}
		t.count++
		if t.count <= maxTouched {
			t.keys, t.md5s = append(t.keys, k), append(t.md5s, t.service.MD5(k, ""))
		}
		return nil
	}
}

// Before lists the configs with their MD5s from before the request.
func (t *Touched) Before() string { return t.list(func(i int) string { return t.md5s[i] }) }

// After lists the configs with their current MD5s.
func (t *Touched) After() string {
	return t.list(func(i int) string { return t.service.MD5(t.keys[i], "") })
}

// list formats the config count and the recorded configs, as in "2 configs: app.yaml+G 0cc1…,
// new.yaml+G -".
func (t *Touched) list(md5 func(i int) string) string {
	if t.count == 0 {
		return ""
	}
	var b strings.Builder
	b.WriteString(strconv.Itoa(t.count))
	b.WriteString(" configs:")
	for i, k := range t.keys {
		if i > 0 {
			b.WriteByte(',')
		}
		sum := md5(i)
		if sum == "" {
			sum = "-"
		}
		b.WriteString(" " + GroupKey(k) + " " + sum)
	}
	if t.count > len(t.keys) {
		b.WriteString(", …")
	}
	return b.String()
}
