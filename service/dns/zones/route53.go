package zones

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// recordSet is an item of "aws route53 list-resource-record-sets".
type recordSet struct {
	Name          string      `json:"Name"`
	Type          string      `json:"Type"`
	TTL           json.Number `json:"TTL"`
	SetIdentifier string      `json:"SetIdentifier"` // set for every routing policy
	Failover      string      `json:"Failover"`
	Weight        json.Number `json:"Weight"`
	AliasTarget   struct {
		DNSName string `json:"DNSName"`
	} `json:"AliasTarget"`
	ResourceRecords []struct {
		Value string `json:"Value"`
	} `json:"ResourceRecords"`
}

var errNotRoute53 = errors.New("unsupported JSON format; expected the complete output of \"aws route53 list-resource-record-sets\"")

// route53Parser parses the output of "aws route53 list-resource-record-sets", or the bare list that
// its --query option produces.
type route53Parser struct {
	*json.Decoder

	text         string
	offset, line int
	statements   []statement
}

// parseRoute53 converts a Route 53 JSON export to zone file statements with absolute names.
func parseRoute53(text string) iter.Seq[statement] {
	p := &route53Parser{Decoder: json.NewDecoder(strings.NewReader(text)), text: text, line: 1}
	err := p.parseDocument()
	if _, endErr := p.Token(); err == nil && !errors.Is(endErr, io.EOF) { // something follows the document
		err = errNotRoute53
	}
	if err != nil {
		p.statements = append(p.statements, statement{line: p.nextLine(), err: err})
	}
	return slices.Values(p.statements)
}

// nextLine returns the line of the next value.
func (p *route53Parser) nextLine() int {
	next := max(p.offset, len(p.text)-len(strings.TrimLeft(p.text[p.InputOffset():], ", \t\n")))
	p.line += strings.Count(p.text[p.offset:next], "\n")
	p.offset = next
	return p.line
}

// explainJSONError converts a JSON decoder error to a message for the user. It returns nil for nil.
func explainJSONError(err error) error {
	if _, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return errNotRoute53
	}
	if err != nil {
		return fmt.Errorf("invalid or truncated JSON (%w); export the zone from Route 53 again", err)
	}
	return nil
}

func (p *route53Parser) parseDocument() error {
	if strings.HasPrefix(strings.TrimSpace(p.text), "[") {
		return p.parseRecordSets()
	}
	_, err := p.Token() // the opening brace
	for err == nil && p.More() {
		var key json.Token
		if key, err = p.Token(); key != "ResourceRecordSets" {
			err = cmp.Or(err, p.Decode(new(json.RawMessage))) // skip the value of any other key
		} else if err := p.parseRecordSets(); err != nil {
			return err
		}
		if key == "NextToken" || key == "NextRecordName" {
			return errors.New("the file contains only one page of Route 53 records; export them again without --max-items or --no-paginate")
		}
	}
	if _, endErr := p.Token(); err != nil || endErr != nil { // the closing brace
		return explainJSONError(cmp.Or(err, endErr))
	}
	if len(p.statements) == 0 {
		return errNotRoute53
	}
	return nil
}

func (p *route53Parser) parseRecordSets() error {
	if start, err := p.Token(); start != json.Delim('[') {
		return cmp.Or(explainJSONError(err), errNotRoute53)
	}
	for p.More() {
		var set recordSet
		line := p.nextLine()
		if err := p.Decode(&set); err != nil {
			return explainJSONError(err)
		}
		if set.Name == "" || set.Type == "" || (len(set.ResourceRecords) == 0 && set.AliasTarget.DNSName == "") {
			return errNotRoute53
		}
		p.statements = append(p.statements, set.statements(line)...)
	}
	_, err := p.Token()
	return explainJSONError(err)
}

var octalEscape = regexp.MustCompile(`\\[0-3][0-7][0-7]|\\.`)

// octalToDecimal converts the octal escapes of Route 53 to the decimal escapes of a zone file.
func octalToDecimal(text string) string {
	return octalEscape.ReplaceAllStringFunc(text, func(escape string) string {
		if n, err := strconv.ParseUint(escape[1:], 8, 8); err == nil && len(escape) > 2 {
			return fmt.Sprintf(`\%03d`, n)
		}
		return escape
	})
}

// statements converts the set to zone file statements on the given line. An alias gets the class AWS, and a
// routing policy becomes a comment. The zone file parser reports both as unsupported.
func (set *recordSet) statements(line int) (all []statement) {
	name := strings.Replace(set.Name, `\052`, "*", 1)
	if target := set.AliasTarget.DNSName; target != "" {
		return []statement{{line: line, words: []string{name, "AWS", "ALIAS", set.Type, target}}}
	}
	var comments []string
	if set.SetIdentifier != "" {
		policy := strings.Join(strings.Fields(set.SetIdentifier+" "+set.Failover+" "+set.Weight.String()), " ")
		comments = []string{"; AWS routing=" + strings.ReplaceAll(policy, ";", ",")}
	}
	for _, record := range set.ResourceRecords {
		value, err := splitValue(octalToDecimal(record.Value))
		// The second word is the TTL or, if the set has none, the class.
		words := append([]string{name, cmp.Or(set.TTL.String(), "IN"), set.Type}, value...)
		all = append(all, statement{line: line, words: words, comments: comments, err: err})
	}
	return all
}
