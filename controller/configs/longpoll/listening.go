package longpoll

import (
	"net/http"
	"strings"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/legal"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
)

// listenEntry is a config that a client listens to, with the MD5 of the client's copy.
type listenEntry struct {
	key    config.Key
	md5    string
	tenant string // the namespace as the client sent it; "" if it equals key.Tenant
}

// maxEntries limits the configs in one listen request, as in Nacos.
const maxEntries = 10_000

// Separators in the Listening-Configs parameter. Each record holds a data ID, a group, an MD5 and
// an optional namespace.
const (
	fieldSeparator  = '\x02'
	recordSeparator = '\x01'
)

// invalidListError returns the error for a malformed Listening-Configs value.
func invalidListError() error { return service.Errorf(service.BadParam, "invalid probeModify") }

// paramCheckError returns a 500 error page. Nacos sends it instead of invalidListError when its
// parameter check fails to parse the list.
func paramCheckError(msg string) error {
	return &middleware.PageError{Status: http.StatusInternalServerError, Msg: msg}
}

// parseListening parses the Listening-Configs parameter. Clients URL-encode it twice, so s is still
// encoded once. Text after the last record separator is ignored.
func parseListening(s string, configs *config.Service) ([]listenEntry, error) {
	if strings.TrimSpace(s) == "" {
		return nil, invalidListError()
	}
	s, err := javaUnescape(s)
	if err != nil {
		return nil, err
	}
	if err := validateListening(s, configs); err != nil {
		return nil, err
	}
	var out []listenEntry
	for {
		line, rest, ok := strings.Cut(s, string(recordSeparator))
		if !ok {
			return dedupe(out), nil
		}
		s = rest
		dataID, line, ok1 := strings.Cut(line, string(fieldSeparator))
		group, line, ok2 := strings.Cut(line, string(fieldSeparator))
		if !ok1 || !ok2 {
			return nil, invalidListError()
		}
		md5, tenant, _ := strings.Cut(line, string(fieldSeparator))
		if len(out) == maxEntries {
			return nil, invalidListError()
		}
		x := listenEntry{key: config.Key{Tenant: config.Namespace(tenant), Group: group, DataID: dataID}, md5: md5}
		if tenant != x.key.Tenant {
			x.tenant = tenant
		}
		out = append(out, x)
	}
}

// dedupe removes duplicate configs in place. The last entry for a config wins.
func dedupe(entries []listenEntry) []listenEntry {
	if len(entries) < 2 {
		return entries
	}
	at := make(map[config.Key]int, len(entries))
	out := entries[:0]
	for _, x := range entries {
		if i, ok := at[x.key]; ok {
			out[i] = x
			continue
		}
		at[x.key] = len(out)
		out = append(out, x)
	}
	return out
}

// validateListening validates the names in every record, unless they are stored in configs.
func validateListening(s string, configs *config.Service) error {
	s = strings.TrimRight(s, string(recordSeparator)) // Java's split also drops trailing empty records
	for s != "" {
		var line string
		line, s, _ = strings.Cut(s, string(recordSeparator))
		line = strings.TrimRight(line, string(fieldSeparator))
		words := strings.Count(line, string(fieldSeparator)) + 1
		if words < 2 || words > 4 {
			return paramCheckError("invalid probeModify")
		}
		dataID, line, _ := strings.Cut(line, string(fieldSeparator))
		group, line, _ := strings.Cut(line, string(fieldSeparator))
		_, tenant, _ := strings.Cut(line, string(fieldSeparator))
		k := config.Key{Tenant: config.Namespace(tenant), Group: group, DataID: dataID}
		if err := configs.UnlessStored(k, legal.ConfigKey(tenant, dataID, group)); err != nil {
			return err
		}
	}
	return nil
}

// javaUnescape decodes s like Java's URLDecoder, with the same error messages.
func javaUnescape(s string) (string, error) {
	if strings.IndexByte(s, '%') < 0 && strings.IndexByte(s, '+') < 0 {
		return s, nil
	}
	var b strings.Builder
	b.Grow(len(s))
	for i := 0; i < len(s); i++ {
		switch c := s[i]; c {
		case '+':
			b.WriteByte(' ')
		case '%':
			if i+2 >= len(s) {
				return "", paramCheckError("URLDecoder: Incomplete trailing escape (%) pattern")
			}
			hi, lo := unhex(s[i+1]), unhex(s[i+2])
			if hi > 15 || lo > 15 {
				at := "0"
				if hi <= 15 {
					at = "1"
				}
				return "", paramCheckError("URLDecoder: Illegal hex characters in escape (%) pattern - Error at index " + at + ` in: "` + s[i+1:i+3] + `"`)
			}
			b.WriteByte(hi<<4 | lo)
			i += 2
		default:
			b.WriteByte(c)
		}
	}
	return strings.ToValidUTF8(b.String(), "\uFFFD"), nil
}

// unhex returns the value of a hexadecimal digit, or 255 if c is not one.
func unhex(c byte) byte {
	switch {
	case c >= '0' && c <= '9':
		return c - '0'
	case c|0x20 >= 'a' && c|0x20 <= 'f':
		return c | 0x20 - 'a' + 10
	default:
		return 255
	}
}

// changedBody returns a listen response body: one URL-encoded record per key, followed by a
// newline.
func changedBody(s tenantAliases, keys ...config.Key) []byte {
	const typicalRecordBytes = 64
	b := make([]byte, 0, len(keys)*typicalRecordBytes+1)
	for _, k := range keys {
		b = appendRecord(b, s.apply(k))
	}
	return append(b, '\n')
}

// tenantAliases maps a config to its namespace as the client sent it, where that differs from the
// canonical form.
type tenantAliases map[config.Key]string

// newTenantAliases collects the namespace aliases in entries. It returns nil if there are none,
// which is the usual case.
func newTenantAliases(entries []listenEntry) (s tenantAliases) {
	for i := range entries {
		if x := &entries[i]; x.tenant != "" {
			if s == nil {
				s = tenantAliases{}
			}
			s[cloneKey(x.key)] = strings.Clone(x.tenant)
		}
	}
	return s
}

// cloneKey copies k's strings, so that the result does not keep the request in memory.
func cloneKey(k config.Key) config.Key {
	return config.Key{Tenant: strings.Clone(k.Tenant), Group: strings.Clone(k.Group), DataID: strings.Clone(k.DataID)}
}

func (a tenantAliases) apply(k config.Key) config.Key {
	if t, ok := a[k]; ok {
		k.Tenant = t
	}
	return k
}

func appendRecord(b []byte, k config.Key) []byte {
	b = dialect.AppendEscaped(b, k.DataID)
	b = append(b, "%02"...)
	b = dialect.AppendEscaped(b, k.Group)
	if k.Tenant != "" {
		b = append(b, "%02"...)
		b = dialect.AppendEscaped(b, k.Tenant)
	}
	return append(b, "%01"...)
}
