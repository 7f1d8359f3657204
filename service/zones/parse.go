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
type fatalError struct{ error }

// maxMessages limits the length of a messageList.
const maxMessages = 1000

// messageList collects errors or warnings about the lines of a zone file.
type messageList struct {
	lines []string
	count int
	last  textfile.Fault
}

func (m *messageList) add(f textfile.Fault) {
	if f == m.last { // the records of one $GENERATE repeat the same message
		return
	}
	if m.last, m.count = f, m.count+1; m.count <= maxMessages {
		m.lines = append(m.lines, f.Error())
	}
}

func (m *messageList) list() []string {
	if m.count > maxMessages {
		return append(m.lines, fmt.Sprintf("and %d more", m.count-maxMessages))
	}
	return m.lines
}

// fileParser holds the state of a zone file that is being parsed.
type fileParser struct {
	in              Import
	z               *Zone
	explicitDoubled map[string]bool   // the result of explicitDoubledNames
	known           map[string]*Entry // the existing and the parsed entries, by foldedID
	sets            map[string]*rrset // the record sets parsed so far, by owner and type

	stmt                        statement
	origin, owner               string
	defaultTTL, lastTTL         *int
	ownerRun                    int  // number of owner changes so far, including changes of letter case
	records, generated          int  // records parsed, and bytes expanded by $GENERATE
	exported                    bool // Pharos exported the file
	cloudflare                  bool // the file is a Cloudflare export, and the TTL warning is still pending
	errorCount                  int
	rejected, skipped, warnings messageList
}

// parseZoneFile parses a zone file into a new zone with the name and settings of the base zone, and
// adds skipped lines and warnings to the report. If the zone is created or replaced, an SOA record
// at the start of the file can change its settings.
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
	r := &fileParser{in: in, origin: base.Name, explicitDoubled: explicitDoubledNames(text, base.Name), known: map[string]*Entry{}, sets: map[string]*rrset{}}
	if r.z, err = newZone(base.Name, base.Settings, nil); err != nil {
		return nil, err
	}
	for _, e := range base.Entries {
		r.known[e.foldedID()] = e
	}
	all := splitStatements(text)
	if strings.IndexAny(strings.TrimSpace(text), "{[") == 0 {
		all, r.origin = parseRoute53(text), "."
	}
	r.cloudflare = strings.Contains(text, "cf_tags=") || strings.Contains(text, ".ns.cloudflare.com")
	if err := r.parseAll(all); err != nil {
		return nil, err
	}
	report.Skipped, report.Warnings = r.skipped.list(), r.warnings.list()
	return r.z, nil
}

func (r *fileParser) parseAll(all iter.Seq[statement]) error {
	for r.stmt = range all {
		err := r.parseStatement()
		if service.Is(err, service.Forbidden) {
			return err
		}
		r.recordError(err)
		if _, final := errors.AsType[fatalError](err); final {
			break
		}
	}
	reject := func(list *messageList, summary string) error {
		return service.Errorf(service.BadParam, "%s", strings.Join(append(list.list(), "nothing was written: "+summary), "\n"))
	}
	switch {
	case r.errorCount > 0:
		return reject(&r.rejected, "fix the errors in the zone file; only unsupported records can be skipped")
	case r.rejected.count > 0:
		return reject(&r.rejected, "remove the unsupported records from the zone file, or skip them with skipUnsupported=true")
	case r.skipped.count > 0 && len(r.z.Entries) == 0:
		return reject(&r.skipped, "all records in the zone file would be skipped")
	case r.records == 0:
		return textfile.Fault{File: r.in.FileName, Cause: "the zone file has no records"}
	}
	return nil
}

func (r *fileParser) fault(cause string) textfile.Fault {
	return textfile.Fault{File: r.in.FileName, Line: r.stmt.line, Cause: cause}
}

// recordError records err against the current statement, as rejected or skipped. It ignores nil.
func (r *fileParser) recordError(err error) {
	switch _, unsupported := errors.AsType[unsupportedError](err); {
	case err == nil:
	case !unsupported:
		r.errorCount++
		r.rejected.add(r.fault(err.Error()))
	case r.in.SkipUnsupported:
		r.skipped.add(r.fault(err.Error()))
	default:
		r.rejected.add(r.fault(err.Error()))
	}
}

func (r *fileParser) warnf(format string, args ...any) {
	r.warnings.add(r.fault(fmt.Sprintf(format, args...)))
}

func (r *fileParser) parseStatement() error {
	words := r.stmt.words
	switch {
	case len(words) == 0:
		return r.stmt.err
	case strings.HasPrefix(words[0], "$") && !r.stmt.indented:
		if r.stmt.err != nil {
			return r.stmt.err
		}
		return r.parseDirective(strings.ToUpper(words[0]), words[1:])
	case strings.HasPrefix(words[0], "#") || strings.HasPrefix(words[0], "//"):
		return errors.New("comments must start with a semicolon (;)")
	case !r.stmt.indented:
		if owner := r.ownerOf(words[0]); owner != r.owner {
			r.owner, r.ownerRun = owner, r.ownerRun+1
		}
		words = words[1:]
	case r.owner == "":
		return errors.New("the first record has no name; remove the leading whitespace, or start the line with @")
	}
	if r.stmt.err != nil {
		return r.stmt.err
	}
	h, err := r.parseFields(words)
	if err != nil {
		return err
	}
	h.owner = strings.ToLower(r.owner)
	return r.addRecord(h)
}

// absoluteName resolves a name against the current origin.
func (r *fileParser) absoluteName(name string) string {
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
func (r *fileParser) ownerOf(word string) string {
	name := r.absoluteName(word)
	if rest, ok := strings.CutPrefix(name, `\052.`); ok {
		r.warnf(`\052 is treated as the wildcard *, as in Route 53; BIND would read it as the character 4`)
		return "*." + rest
	}
	return name
}

func (r *fileParser) parseDirective(name string, args []string) error {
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
		origin := r.absoluteName(args[0])
		if _, ok := dns.IsDomainName(origin); !ok {
			return fatalError{fmt.Errorf("invalid domain name %.80q", args[0])}
		}
		r.origin = origin
		return nil
	}
	ttl, err := parseTTL(args[0])
	r.defaultTTL = &ttl
	return err
}

// rawRecord is a record whose value has not been parsed yet.
type rawRecord struct {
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
func (r *fileParser) parseFields(words []string) (h rawRecord, err error) {
	class := ""
	for ; len(words) > 0 && h.kind == ""; words = words[1:] {
		switch word := strings.ToUpper(words[0]); {
		case strings.HasPrefix(word, "[AGE:") && strings.HasSuffix(word, "]"): // a Windows DNS aging timestamp
		case h.ttl == nil && word[0] >= '0' && word[0] <= '9':
			ttl, err := parseTTL(words[0])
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

func (h *rawRecord) check(class string) error {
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

func (r *fileParser) generate(args []string) error {
	if len(args) < 2 {
		return errors.New("incomplete $GENERATE directive; expected $GENERATE RANGE NAME [TTL] TYPE VALUE")
	}
	first, last, step, err := parseRange(args[0])
	if err != nil {
		return err
	}
	h, err := r.parseFields(args[2:])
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
			r.recordError(err)
		} else if err != nil {
			return err
		}
	}
	return nil
}

func (r *fileParser) generateOne(h rawRecord, name, template string, n int) error {
	owner, badName := expandTemplate(name, n)
	value, badValue := expandTemplate(template, n)
	if r.generated += len(name) + len(template) + len(owner) + len(value); r.generated > 4*MaxBytes {
		return fatalError{fmt.Errorf("a zone is limited to %d bytes; split it into smaller zones", MaxBytes)}
	}
	words, err := splitValue(value)
	if err := cmp.Or(badName, badValue, err); err != nil {
		return err
	}
	h.owner, h.value, h.generated = strings.ToLower(r.absoluteName(owner)), words, true
	return r.addRecord(h)
}
