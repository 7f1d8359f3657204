package zones

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/miekg/dns"

	"github.com/pharos-registry/pharos/persistence/textutil"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/textfile"
)

// unsupportedError marks a valid record that Pharos does not support. An import can skip it,
// whereas a syntax error leaves the file's meaning unknown.
type unsupportedError struct{ error }

func (e unsupportedError) Unwrap() error { return e.error }

// fatalError marks an error that stops the parsing of a zone file.
type fatalError struct{ error }

func (e fatalError) Unwrap() error { return e.error }

// maxMessages limits the messages that a messageList stores.
const maxMessages = 1000

// maxDetails limits the messages that the console shows for a rejected file.
const maxDetails = 50

// messageList collects errors or warnings about the lines of a zone file.
type messageList struct {
	lines []string
	total int
	last  textfile.Fault

	details []map[string]string // the line, message, and reason with its values, for the console to translate
}

func (m *messageList) add(f textfile.Fault, params map[string]string) {
	if f == m.last { // the records of one $GENERATE repeat the same message
		return
	}
	m.last, m.total = f, m.total+1
	if m.total <= maxMessages {
		m.lines = append(m.lines, f.Error())
	}
	if m.total <= maxDetails {
		detail := map[string]string{"line": strconv.Itoa(f.Line), "message": f.Cause}
		maps.Copy(detail, params)
		m.details = append(m.details, detail)
	}
}

// rejection returns the error that rejects a file because of the messages in m.
func (m *messageList) rejection(summary string) *service.Error {
	details, _ := json.Marshal(m.details) //nolint:errchkjson // maps of strings cannot fail
	return service.Errorf(service.BadParam, "%s", strings.Join(append(m.list(), "nothing was written: "+summary), "\n")).
		Keyed("invalid", "lines", string(details), "more", strconv.Itoa(m.total-len(m.details))).At("content")
}

func (m *messageList) list() []string {
	if m.total > maxMessages {
		return append(m.lines, fmt.Sprintf("and %d more", m.total-maxMessages))
	}
	return m.lines
}

// fileParser holds the state of a zone file that is being parsed.
type fileParser struct {
	in              Import
	z               *Zone
	explicitDoubled map[string]bool   // names that intentionally repeat the zone name
	entriesByID     map[string]*Entry // the existing and the parsed entries, by foldedID
	sets            map[string]*rrset // the record sets parsed so far, by owner and type

	stmt                        statement
	origin, owner               string
	defaultTTL, lastTTL         *int
	ownerRun                    int  // number of owner changes so far, including changes of letter case
	recordCount, generatedBytes int  // records parsed, and bytes expanded by $GENERATE
	exported                    bool // Pharos exported the file
	needsCloudflareWarning      bool // the file is a Cloudflare export, and the TTL warning is still pending
	errorCount                  int
	rejected, skipped, warnings messageList
}

// parseZoneFile parses a zone file into a new zone with the name and settings of the base zone, and
// adds skipped lines and warnings to the report. If the zone is created or replaced, an SOA record
// at the start of the file can change its settings.
func parseZoneFile(base *Zone, in Import, report *Report) (*Zone, error) {
	if len(in.File) > MaxBytes {
		return nil, service.Errorf(service.TooLarge, "a zone file is limited to %d bytes", MaxBytes).
			Because("too_many_bytes", "limit", MaxBytes).At("content")
	}
	in.FileName, in.Replace = fmt.Sprintf("%.200s", strings.Join(strings.Fields(in.FileName), " ")), in.Replace || report.Created
	text, err := textfile.Text(in.FileName, in.File)
	if err != nil {
		return nil, service.Errorf(service.BadParam, "%s", err).Because("not_utf8").At("content")
	}
	text = strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(strings.TrimSuffix(text, "\x1a")) // Ctrl-Z marks the end of a DOS file
	parser := &fileParser{in: in, origin: base.Name, explicitDoubled: explicitDoubledNames(text, base.Name), entriesByID: map[string]*Entry{}, sets: map[string]*rrset{}}
	if parser.z, err = newZone(base.Name, base.Settings, nil); err != nil {
		return nil, err
	}
	for _, e := range base.Entries {
		parser.entriesByID[e.foldedID()] = e
	}
	all := splitStatements(text)
	if strings.IndexAny(strings.TrimSpace(text), "{[") == 0 {
		all, parser.origin = parseRoute53(text), "."
	}
	parser.needsCloudflareWarning = strings.Contains(text, "cf_tags=") || strings.Contains(text, ".ns.cloudflare.com")
	if err := parser.parseAll(all); err != nil {
		return nil, err
	}
	report.Skipped, report.Warnings = parser.skipped.list(), parser.warnings.list()
	return parser.z, nil
}

func (p *fileParser) parseAll(all iter.Seq[statement]) error {
	for p.stmt = range all {
		err := p.parseStatement()
		if service.Is(err, service.Forbidden) {
			return err
		}
		p.recordError(err)
		if _, final := errors.AsType[fatalError](err); final {
			break
		}
	}
	switch {
	case p.errorCount > 0:
		return p.rejected.rejection("fix the errors in the zone file; only unsupported records can be skipped").Because("zone_file_invalid")
	case p.rejected.total > 0:
		return p.rejected.rejection("remove the unsupported records from the zone file, or skip them with skipUnsupported=true").Because("zone_file_unsupported")
	case p.skipped.total > 0 && len(p.z.Entries) == 0:
		return p.skipped.rejection("all records in the zone file would be skipped").Because("zone_file_all_skipped")
	case p.recordCount == 0:
		return service.Errorf(service.BadParam, "%s", textfile.Fault{File: p.in.FileName, Cause: "the zone file has no records"}).
			Because("zone_file_empty").At("content")
	}
	return nil
}

func (p *fileParser) fault(cause string) textfile.Fault {
	return textfile.Fault{File: p.in.FileName, Line: p.stmt.line, Cause: cause}
}

// recordError records err against the current statement, as rejected or skipped. It ignores nil.
func (p *fileParser) recordError(err error) {
	switch _, unsupported := errors.AsType[unsupportedError](err); {
	case err == nil:
	case !unsupported:
		p.errorCount++
		p.rejected.add(p.fault(err.Error()), service.ParamsOf(err))
	case p.in.SkipUnsupported:
		p.skipped.add(p.fault(err.Error()), service.ParamsOf(err))
	default:
		p.rejected.add(p.fault(err.Error()), service.ParamsOf(err))
	}
}

func (p *fileParser) warnf(format string, args ...any) {
	p.warnings.add(p.fault(fmt.Sprintf(format, args...)), nil)
}

func (p *fileParser) parseStatement() error {
	words := p.stmt.words
	for _, word := range words {
		if c := textutil.FindInvisible(word); c != "" && word[0] != '"' && !p.exported {
			return service.Errorf(service.BadParam, "the line contains the invisible character %s; remove it, or replace it with a space", c).
				Because("invisible_character", "character", c)
		}
	}
	switch {
	case len(words) == 0:
		return p.stmt.err
	case strings.HasPrefix(words[0], "$") && !p.stmt.indented:
		if p.stmt.err != nil {
			return p.stmt.err
		}
		return p.parseDirective(strings.ToUpper(words[0]), words[1:])
	case strings.HasPrefix(words[0], "#") || strings.HasPrefix(words[0], "//"):
		return service.Errorf(service.BadParam, "comments must start with a semicolon (;)").Because("zone_comment")
	case !p.stmt.indented:
		if owner := p.ownerOf(words[0]); owner != p.owner {
			p.owner, p.ownerRun = owner, p.ownerRun+1
		}
		words = words[1:]
	case p.owner == "":
		return service.Errorf(service.BadParam, "the first record has no name; remove the leading whitespace, or start the line with @").
			Because("record_without_name")
	}
	if p.stmt.err != nil {
		return p.stmt.err
	}
	raw, err := p.parseFields(words)
	if err != nil {
		return err
	}
	raw.owner = strings.ToLower(p.owner)
	return p.addRecord(raw)
}

// absoluteName resolves a name against the current origin.
func (p *fileParser) absoluteName(name string) string {
	switch {
	case name == "@":
		return p.origin
	case dns.IsFqdn(name):
		return name
	default:
		return name + "." + strings.TrimPrefix(p.origin, ".")
	}
}

// ownerOf resolves an owner name against the current origin. It also decodes the octal escape with
// which Route 53 writes a wildcard, and adds a warning if it does.
func (p *fileParser) ownerOf(word string) string {
	name := p.absoluteName(word)
	if rest, ok := strings.CutPrefix(name, `\052.`); ok {
		p.warnf(`\052 is treated as the wildcard *, as in Route 53; BIND would read it as the character 4`)
		return "*." + rest
	}
	return name
}

func (p *fileParser) parseDirective(name string, args []string) error {
	switch {
	case name == "$GENERATE":
		return p.generate(args)
	case name == "$INCLUDE":
		return unsupportedError{service.Errorf(service.BadParam, "$INCLUDE is not supported; replace it with the records from the included file").
			Because("zone_include")}
	case name != "$TTL" && name != "$ORIGIN":
		return fmt.Errorf("unknown directive %.40q; expected $ORIGIN, $TTL or $GENERATE", name)
	case len(args) != 1:
		return fmt.Errorf("%s requires exactly one value", name)
	case name == "$ORIGIN":
		origin := p.absoluteName(args[0])
		if _, ok := dns.IsDomainName(origin); !ok {
			return fatalError{fmt.Errorf("invalid domain name %.80q", args[0])}
		}
		p.origin = origin
		return nil
	}
	ttl, err := parseTTL(args[0])
	p.defaultTTL = &ttl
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
func (p *fileParser) parseFields(words []string) (raw rawRecord, err error) {
	class := ""
	for ; len(words) > 0 && raw.kind == ""; words = words[1:] {
		switch word := strings.ToUpper(words[0]); {
		case strings.HasPrefix(word, "[AGE:") && strings.HasSuffix(word, "]"): // a Windows DNS aging timestamp
		case raw.ttl == nil && word[0] >= '0' && word[0] <= '9':
			ttl, err := parseTTL(words[0])
			if err != nil {
				return raw, err
			}
			raw.ttl, p.lastTTL = &ttl, &ttl
		case class == "" && slices.Contains([]string{"IN", "CLASS1", "CH", "CS", "HS", "AWS"}, word):
			class = word
		default:
			raw.kind, raw.value = word, words[1:]
		}
	}
	raw.ttl = cmp.Or(raw.ttl, p.defaultTTL, p.lastTTL)
	return raw, raw.normalizeAndCheck(class)
}

func (r *rawRecord) normalizeAndCheck(class string) error {
	var number uint16
	if _, err := fmt.Sscanf(r.kind, "TYPE%d", &number); err == nil { // the generic type syntax of RFC 3597
		r.kind = dns.Type(number).String()
	}
	switch {
	case r.kind != "" && number == 0 && dns.StringToType[r.kind] == 0 && !slices.Contains(foreignTypes, r.kind):
		return service.Errorf(service.BadParam, "unknown record type %.40q; expected NAME [TTL] [IN] TYPE VALUE, with NAME at the start of the line", r.kind).
			Because("unknown_record_type", "type", r.kind)
	case len(r.value) == 0:
		return service.Errorf(service.BadParam, "record has no value; add the value, or check whether the file is truncated").Because("record_without_value")
	case class == "AWS":
		return unsupportedError{fmt.Errorf("ALIAS records from Route 53 are not supported (%.120s); use a CNAME, A or AAAA record instead", strings.Join(r.value, " "))}
	case class != "" && class != "IN" && class != "CLASS1":
		return unsupportedError{errors.New("only class IN is supported")}
	case r.kind != "SOA" && !slices.Contains(Types(), r.kind):
		return unsupportedError{service.Errorf(service.BadParam, "record type %q is not supported", r.kind).
			Because("unsupported_record_type", "type", r.kind)}
	}
	return nil
}

func (p *fileParser) generate(args []string) error {
	if len(args) < 2 {
		return errors.New("incomplete $GENERATE directive; expected $GENERATE RANGE NAME [TTL] TYPE VALUE")
	}
	first, last, step, err := parseRange(args[0])
	if err != nil {
		return err
	}
	raw, err := p.parseFields(args[2:])
	if err != nil {
		return err
	}
	template := strings.Join(raw.value, " ")
	if len(raw.value) == 1 && template[0] == '"' { // the quotes only group a multi-word value
		template = strings.ReplaceAll(template[1:len(template)-1], `\"`, `"`)
	}
	for n := first; n <= last; n += step {
		err := p.generateOne(raw, args[1], template, n)
		if _, unsupported := errors.AsType[unsupportedError](err); unsupported {
			p.recordError(err)
		} else if err != nil {
			return err
		}
	}
	return nil
}

func (p *fileParser) generateOne(raw rawRecord, name, template string, n int) error {
	owner, nameErr := expandTemplate(name, n)
	value, valueErr := expandTemplate(template, n)
	p.generatedBytes += len(name) + len(template) + len(owner) + len(value)
	if p.generatedBytes > 4*MaxBytes {
		return fatalError{fmt.Errorf("a zone is limited to %d bytes; split it into smaller zones", MaxBytes)}
	}
	words, err := splitValue(value)
	if err := cmp.Or(nameErr, valueErr, err); err != nil {
		return err
	}
	raw.owner, raw.value, raw.generated = strings.ToLower(p.absoluteName(owner)), words, true
	return p.addRecord(raw)
}
