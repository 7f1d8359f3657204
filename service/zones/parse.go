package zones

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/textfile"
)

// unsupportedError marks a valid record that Pharos does not support. An import can skip it,
// whereas a syntax error leaves the file's meaning unknown.
type unsupportedError struct{ error }

// fatalError marks an error that stops the parsing of a zone file.
type finalError struct{ error }

// maxMessages limits the length of a messageList.
const maxRemarks = 1000

// messageList collects errors or warnings about the lines of a zone file.
type remarks struct {
	lines []string
	count int
	last  textfile.Fault
}

func (m *remarks) add(f textfile.Fault) {
	if f == m.last { // the records of one $GENERATE repeat the same message
		return
	}
	if m.last, m.count = f, m.count+1; m.count <= maxRemarks {
		m.lines = append(m.lines, f.Error())
	}
}

func (m *remarks) list() []string {
	if m.count > maxRemarks {
		return append(m.lines, fmt.Sprintf("and %d more", m.count-maxRemarks))
	}
	return m.lines
}

// fileParser holds the state of a zone file that is being parsed.
type reader struct {
	in      Import
	z       *Zone
	spelled map[string]bool   // see explicitDoubledNames
	known   map[string]*Entry // by foldedID
	sets    map[string]*rrset // by owner and type

	at                         statement
	origin, owner              string
	defaultTTL, lastTTL        *int
	run                        int  // number of owner changes so far, including changes of letter case
	records, generated         int  // records parsed, and bytes expanded by $GENERATE
	exported                   bool // Pharos exported the file
	cloudflare                 bool // the file is a Cloudflare export, and the TTL warning is still pending
	mistakes                   int
	refused, skipped, warnings remarks
}

// parse parses a zone file into a new zone with the name and settings of base, and adds skipped
// lines and warnings to report. If the zone is created or replaced, an SOA record at the start of
// the file can change its settings.
func parse(base *Zone, in Import, report *Report) (*Zone, error) {
	if len(in.File) > MaxBytes {
		return nil, service.Errorf(service.TooLarge, "a zone file is limited to %d bytes", MaxBytes)
	}
	in.FileName, in.Replace = fmt.Sprintf("%.200s", strings.Join(strings.Fields(in.FileName), " ")), in.Replace || report.Created
	text, err := textfile.Text(in.FileName, in.File)
	if err != nil {
		return nil, err
	}
	text = strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(strings.TrimSuffix(text, "\x1a")) // Ctrl-Z marks the end of a DOS file
	r := &reader{in: in, origin: base.Name, spelled: doubledIn(text, base.Name), known: map[string]*Entry{}, sets: map[string]*rrset{}}
	if r.z, err = newZone(base.Name, base.Settings, nil); err != nil {
		return nil, err
	}
	for _, e := range base.Entries {
		r.known[e.folded()] = e
	}
	all := statements(text)
	if strings.IndexAny(strings.TrimSpace(text), "{[") == 0 {
		all, r.origin = route53(text), "."
	}
	r.cloudflare = strings.Contains(text, "cf_tags=") || strings.Contains(text, ".ns.cloudflare.com")
	if err := r.readAll(all); err != nil {
		return nil, err
	}
	report.Skipped, report.Warnings = r.skipped.list(), r.warnings.list()
	return r.z, nil
}

func (r *reader) readAll(all iter.Seq[statement]) error {
	for r.at = range all {
		err := r.statement()
		if service.Is(err, service.Forbidden) {
			return err
		}
		r.note(err)
		if _, final := errors.AsType[finalError](err); final {
			break
		}
	}
	refuse := func(list *remarks, summary string) error {
		return service.Errorf(service.BadParam, "%s", strings.Join(append(list.list(), "nothing was written: "+summary), "\n"))
	}
	switch {
	case r.mistakes > 0:
		return refuse(&r.refused, "fix the errors in the zone file; only unsupported records can be skipped")
	case r.refused.count > 0:
		return refuse(&r.refused, "remove the unsupported records from the zone file, or skip them with skipUnsupported=true")
	case r.skipped.count > 0 && len(r.z.Entries) == 0:
		return refuse(&r.skipped, "all records in the zone file would be skipped")
	case r.records == 0:
		return textfile.Fault{File: r.in.FileName, Cause: "the zone file has no records"}
	}
	return nil
}

func (r *reader) fault(cause string) textfile.Fault {
	return textfile.Fault{File: r.in.FileName, Line: r.at.line, Cause: cause}
}

// recordError records err against the current statement, as rejected or skipped. It ignores nil.
func (r *reader) note(err error) {
	switch _, unsupported := errors.AsType[unsupportedError](err); {
	case err == nil:
	case !unsupported:
		r.mistakes++
		r.refused.add(r.fault(err.Error()))
	case r.in.SkipUnsupported:
		r.skipped.add(r.fault(err.Error()))
	default:
		r.refused.add(r.fault(err.Error()))
	}
}

func (r *reader) warnf(format string, args ...any) {
	r.warnings.add(r.fault(fmt.Sprintf(format, args...)))
}

func (r *reader) statement() error {
	words := r.at.words
	switch {
	case len(words) == 0:
		return r.at.err
	case strings.HasPrefix(words[0], "$") && !r.at.indented:
		if r.at.err != nil {
			return r.at.err
		}
		return r.directive(strings.ToUpper(words[0]), words[1:])
	case strings.HasPrefix(words[0], "#") || strings.HasPrefix(words[0], "//"):
		return errors.New("comments must start with a semicolon (;)")
	case !r.at.indented:
		if owner := r.ownerOf(words[0]); owner != r.owner {
			r.owner, r.run = owner, r.run+1
		}
		words = words[1:]
	case r.owner == "":
		return errors.New("the first record has no name; remove the leading whitespace, or start the line with @")
	}
	if r.at.err != nil {
		return r.at.err
	}
	h, err := r.head(words)
	if err != nil {
		return err
	}
	h.owner = strings.ToLower(r.owner)
	return r.record(h)
}

// absoluteName resolves a name against the current origin.
func (r *reader) absolute(name string) string {
	switch {
	case name == "@":
		return r.origin
	case dns.IsFqdn(name):
		return name
	default:
		return name + "." + strings.TrimPrefix(r.origin, ".")
	}
}

// ownerOf is like absoluteName, but also decodes the octal escape with which Route 53 writes a
// wildcard.
func (r *reader) ownerOf(word string) string {
	name := r.absolute(word)
	if rest, ok := strings.CutPrefix(name, `\052.`); ok {
		r.warnf(`\052 is treated as the wildcard *, as in Route 53; BIND would read it as the character 4`)
		return "*." + rest
	}
	return name
}

func (r *reader) directive(name string, args []string) error {
	switch {
	case name == "$GENERATE":
		return r.generate(args)
	case name == "$INCLUDE":
		return unsupportedError{errors.New("$INCLUDE is not supported; replace it with the records from the included file")}
	case name != "$TTL" && name != "$ORIGIN":
		return fmt.Errorf("unknown directive %.40q; expected $ORIGIN, $TTL or $GENERATE", name)
	case len(args) != 1:
		return fmt.Errorf("%s requires exactly one value", name)
	case name == "$ORIGIN":
		origin := r.absolute(args[0])
		if _, ok := dns.IsDomainName(origin); !ok {
			return finalError{fmt.Errorf("invalid domain name %.80q", args[0])}
		}
		r.origin = origin
		return nil
	}
	ttl, err := seconds(args[0])
	r.defaultTTL = &ttl
	return err
}

// rawRecord is a record whose value has not been parsed yet.
type head struct {
	owner     string
	ttl       *int // nil if the file has not specified a TTL so far
	kind      string
	value     []string
	generated bool
}

// foreignTypes lists provider-specific and obsolete record types. They are reported as unsupported
// instead of unknown.
//
//nolint:gochecknoglobals // a constant table
var foreignTypes = []string{"ALIAS", "ANAME", "WINS", "WINSR", "WKS", "A6"}

// parseFields parses the TTL, class and type that follow a record's owner name.
func (r *reader) head(words []string) (h head, err error) {
	class := ""
	for ; len(words) > 0 && h.kind == ""; words = words[1:] {
		switch word := strings.ToUpper(words[0]); {
		case strings.HasPrefix(word, "[AGE:") && strings.HasSuffix(word, "]"): // a Windows DNS aging timestamp
		case h.ttl == nil && word[0] >= '0' && word[0] <= '9':
			ttl, err := seconds(words[0])
			if err != nil {
				return h, err
			}
			h.ttl, r.lastTTL = &ttl, &ttl
		case class == "" && slices.Contains([]string{"IN", "CLASS1", "CH", "CS", "HS", "AWS"}, word):
			class = word
		default:
			h.kind, h.value = word, words[1:]
		}
	}
	h.ttl = cmp.Or(h.ttl, r.defaultTTL, r.lastTTL)
	return h, h.check(class)
}

func (h *head) check(class string) error {
	var number uint16
	if _, err := fmt.Sscanf(h.kind, "TYPE%d", &number); err == nil { // the generic type syntax of RFC 3597
		h.kind = dns.Type(number).String()
	}
	switch {
	case h.kind != "" && number == 0 && dns.StringToType[h.kind] == 0 && !slices.Contains(foreignTypes, h.kind):
		return fmt.Errorf("unknown record type %.40q; expected NAME [TTL] [IN] TYPE VALUE, with NAME at the start of the line", h.kind)
	case len(h.value) == 0:
		return errors.New("record has no value; add the value, or check whether the file is truncated")
	case class == "AWS":
		return unsupportedError{fmt.Errorf("ALIAS records from Route 53 are not supported (%.120s); use a CNAME, A or AAAA record instead", strings.Join(h.value, " "))}
	case class != "" && class != "IN" && class != "CLASS1":
		return unsupportedError{errors.New("only class IN is supported")}
	case h.kind != "SOA" && !slices.Contains(Types(), h.kind):
		return unsupportedError{fmt.Errorf("record type %q is not supported", h.kind)}
	}
	return nil
}

func (r *reader) generate(args []string) error {
	if len(args) < 2 {
		return errors.New("incomplete $GENERATE directive; expected $GENERATE RANGE NAME [TTL] TYPE VALUE")
	}
	first, last, step, err := rangeOf(args[0])
	if err != nil {
		return err
	}
	h, err := r.head(args[2:])
	if err != nil {
		return err
	}
	template := strings.Join(h.value, " ")
	if len(h.value) == 1 && template[0] == '"' { // the quotes only group a multi-word value
		template = strings.ReplaceAll(template[1:len(template)-1], `\"`, `"`)
	}
	for n := first; n <= last; n += step {
		err := r.generateOne(h, args[1], template, n)
		if _, unsupported := errors.AsType[unsupportedError](err); unsupported {
			r.note(err)
		} else if err != nil {
			return err
		}
	}
	return nil
}

func (r *reader) generateOne(h head, name, template string, n int) error {
	owner, badName := expand(name, n)
	value, badValue := expand(template, n)
	if r.generated += len(name) + len(template) + len(owner) + len(value); r.generated > 4*MaxBytes {
		return finalError{fmt.Errorf("a zone is limited to %d bytes; split it into smaller zones", MaxBytes)}
	}
	words, err := valueWords(value)
	if err := cmp.Or(badName, badValue, err); err != nil {
		return err
	}
	h.owner, h.value, h.generated = strings.ToLower(r.absolute(owner)), words, true
	return r.record(h)
}
