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

// interest is a config that a client listens to, and the digest of what it has.
type interest struct {
	key    config.Key
	md5    string
	tenant string // as the client spells it, if that is not how key has it
}

// maxInterests bounds the configs of one listener request, as in the reference.
const maxInterests = 10_000

// The separators of Listening-Configs: a record is data id, group and digest, then the
// namespace if there is one.
const (
	wordEnd = '\x02'
	lineEnd = '\x01'
)

// errProbe returns a list of configs that does not follow the grammar.
func errProbe() error { return service.Errorf(service.BadParam, "invalid probeModify") }

// tripped returns what the reference's check of parameters makes of a list that it cannot
// read: the error page, where errProbe was meant.
func tripped(msg string) error {
	return &middleware.PageError{Status: http.StatusInternalServerError, Msg: msg}
}

// parseListening reads Listening-Configs, which was URL encoded twice. What
// follows the last separator of records is left out.
func parseListening(s string) ([]interest, error) {
	if strings.TrimSpace(s) == "" {
		return nil, errProbe()
	}
	s, err := javaUnescape(s)
	if err != nil {
		return nil, err
	}
	if err := checkListening(s); err != nil {
		return nil, err
	}
	var out []interest
	for {
		line, rest, ok := strings.Cut(s, string(lineEnd))
		if !ok {
			return lastOfEach(out), nil
		}
		s = rest
		dataID, line, ok1 := strings.Cut(line, string(wordEnd))
		group, line, ok2 := strings.Cut(line, string(wordEnd))
		if !ok1 || !ok2 {
			return nil, errProbe()
		}
		md5, tenant, _ := strings.Cut(line, string(wordEnd))
		if len(out) == maxInterests {
			return nil, errProbe()
		}
		x := interest{key: config.Key{Tenant: config.Namespace(tenant), Group: group, DataID: dataID}, md5: md5}
		if tenant != x.key.Tenant {
			x.tenant = tenant
		}
		out = append(out, x)
	}
}

// lastOfEach leaves of a config that is named twice the last mention.
func lastOfEach(all []interest) []interest {
	if len(all) < 2 {
		return all
	}
	at := make(map[config.Key]int, len(all))
	out := all[:0]
	for _, x := range all {
		if i, ok := at[x.key]; ok {
			out[i] = x
			continue
		}
		at[x.key] = len(out)
		out = append(out, x)
	}
	return out
}

// checkListening checks the names of every record.
func checkListening(s string) error {
	s = strings.TrimRight(s, string(lineEnd)) // as Java's split: empty records at the end are none
	for s != "" {
		var line string
		line, s, _ = strings.Cut(s, string(lineEnd))
		line = strings.TrimRight(line, string(wordEnd))
		words := strings.Count(line, string(wordEnd)) + 1
		if words < 2 || words > 4 {
			return tripped("invalid probeModify")
		}
		dataID, line, _ := strings.Cut(line, string(wordEnd))
		group, line, _ := strings.Cut(line, string(wordEnd))
		_, tenant, _ := strings.Cut(line, string(wordEnd))
		if err := legal.NamespaceID(tenant); err != nil {
			return err
		}
		if err := legal.DataID(dataID); err != nil {
			return err
		}
		if err := legal.Group(group); err != nil {
			return err
		}
	}
	return nil
}

// javaUnescape unescapes as Java's URLDecoder does, with the same errors.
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
				return "", tripped("URLDecoder: Incomplete trailing escape (%) pattern")
			}
			hi, lo := unhex(s[i+1]), unhex(s[i+2])
			if hi > 15 || lo > 15 {
				at := "0"
				if hi <= 15 {
					at = "1"
				}
				return "", tripped("URLDecoder: Illegal hex characters in escape (%) pattern - Error at index " + at + ` in: "` + s[i+1:i+3] + `"`)
			}
			b.WriteByte(hi<<4 | lo)
			i += 2
		default:
			b.WriteByte(c)
		}
	}
	return strings.ToValidUTF8(b.String(), "\uFFFD"), nil
}

// unhex returns the value of a hexadecimal digit, 255 of anything else.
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

// changedBody returns the answer to a listener: a record of each key, URL encoded, and a
// line end.
func changedBody(s spelling, keys ...config.Key) []byte {
	var b []byte
	for _, k := range keys {
		b = appendRecord(b, s.of(k))
	}
	return append(b, '\n')
}

// spelling is how a client writes the namespace of configs, if that is not how it is
// written here.
type spelling map[config.Key]string

// spellingOf returns nil for nearly all clients.
func spellingOf(all []interest) (s spelling) {
	for i := range all {
		if x := &all[i]; x.tenant != "" {
			if s == nil {
				s = spelling{}
			}
			s[cloneKey(x.key)] = strings.Clone(x.tenant)
		}
	}
	return s
}

// cloneKey clones the strings of k.
func cloneKey(k config.Key) config.Key {
	return config.Key{Tenant: strings.Clone(k.Tenant), Group: strings.Clone(k.Group), DataID: strings.Clone(k.DataID)}
}

func (s spelling) of(k config.Key) config.Key {
	if t, ok := s[k]; ok {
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
