package cmdb

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"unique"

	"github.com/pharos-registry/pharos/persistence/textutil"
	"github.com/pharos-registry/pharos/service"
)

// MaxSize is the maximum size of the label source in bytes.
const MaxSize = 16 << 20

// Table maps each address to its labels.
type Table map[string]map[string]string

// Parse parses address labels. Input that starts with a brace is a JSON object that maps addresses
// to labels:
//
//	{"10.0.0.1": {"zone": "a", "rack": "7"}}
//
// Any other input has one address with its labels per line. A line that starts with # is a comment:
//
//	10.0.0.1 = zone=a, rack=7
func Parse(file []byte) (Table, error) {
	if len(file) > MaxSize {
		return nil, fmt.Errorf("labels: content is limited to %d bytes", MaxSize)
	}
	switch text, err := textutil.Decode(file); {
	case err != nil:
		return nil, fmt.Errorf("labels: %w", err)
	case strings.HasPrefix(strings.TrimSpace(text), "{"):
		return parseJSON([]byte(text))
	default:
		return parseLines(text)
	}
}

func parseJSON(text []byte) (Table, error) {
	raw := Table{}
	if err := json.Unmarshal(text, &raw); err != nil {
		return nil, fmt.Errorf("labels: %w", err)
	}
	t := make(Table, len(raw))
	for address, labels := range raw {
		if err := t.add(address, labels); err != nil {
			return nil, err
		}
	}
	return t, nil
}

func parseLines(text string) (Table, error) {
	t := Table{}
	n := 0
	for line := range strings.Lines(text) {
		n++
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		address, list, ok := strings.Cut(line, "=")
		if !ok {
			return nil, fmt.Errorf("labels: missing \"=\" after the address (line %d)", n)
		}
		labels, err := parseList(list)
		if err == nil {
			err = t.add(address, labels)
		}
		if err != nil {
			return nil, fmt.Errorf("%w (line %d)", err, n)
		}
	}
	return t, nil
}

// parseList parses a comma-separated list of label=value pairs.
func parseList(list string) (map[string]string, error) {
	labels := map[string]string{}
	for item := range strings.SplitSeq(list, ",") {
		item = strings.TrimSpace(item)
		if item == "" {
			continue
		}
		name, value, ok := strings.Cut(item, "=")
		if !ok {
			return nil, fmt.Errorf("labels: invalid label %.80q; expected label=value", item)
		}
		labels[strings.TrimSpace(name)] = strings.TrimSpace(value)
	}
	return labels, nil
}

// add adds an address with its labels. Names and values are interned, because many addresses share
// them.
func (t Table) add(address string, labels map[string]string) error {
	address = service.CanonicalIP(strings.TrimSpace(address))
	if address == "" {
		return errors.New("labels: empty address")
	}
	if _, ok := t[address]; ok {
		return fmt.Errorf("labels: duplicate address %.80q", address)
	}
	interned := make(map[string]string, len(labels))
	for name, value := range labels {
		if name == "" {
			return fmt.Errorf("labels: address %.80q has a label with an empty name", address)
		}
		interned[unique.Make(name).Value()] = unique.Make(value).Value()
	}
	t[address] = interned
	return nil
}
