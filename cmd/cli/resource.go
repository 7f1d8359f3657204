package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"reflect"

	"go.yaml.in/yaml/v3"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/service/base/textfile"
)

// decodeYAML decodes YAML that this package generated.
func decodeYAML(ctx context.Context, text string, into any) error {
	n, err := textfile.Document(ctx, "", text)
	if err != nil {
		return err
	}
	return textfile.Decode("", n, into)
}

// faultsOf returns the file errors contained in err, if any.
func faultsOf(err error) textfile.Faults {
	if f, ok := errors.AsType[textfile.Fault](err); ok {
		return textfile.Faults{f}
	}
	all, _ := errors.AsType[textfile.Faults](err)
	return all
}

// overlay returns a copy of base in which each field that the file sets is replaced. Decoding
// directly into base would merge maps, making it impossible to remove a key.
func overlay[T any](base T, from sourceFile) (T, textfile.Faults) {
	var decoded T
	var named map[string]any // shows which keys the file sets
	if err := from.checkSingleDocument(); err != nil {
		return base, faultsOf(err)
	}
	_ = textfile.Decode("", from.docs[0], &named) // the next Decode reports any errors
	if named == nil && from.docs[0].ShortTag() != "!!null" {
		return base, textfile.Faults{from.errorAt("expected a mapping of keys to values, in the format that the get command prints")}
	}
	faults := faultsOf(textfile.Decode(from.file, from.docs[0], &decoded))
	for field, value := range reflect.ValueOf(decoded).Fields() {
		key := field.Tag.Get("yaml")
		if v, ok := named[key]; !ok {
			continue
		} else if v == nil && (value.Kind() == reflect.Bool || value.CanFloat()) { // a zero weight must be explicit
			faults = append(faults, from.errorAt(key+" has no value", key))
		}
		reflect.ValueOf(&base).Elem().FieldByIndex(field.Index).Set(value)
	}
	return base, faults
}

// structResource is a server resource whose API has no compare-and-set.
type structResource[T any] struct {
	defaults T // initial values of a new resource
	read     func(context.Context) (T, error)
	write    func(ctx context.Context, old *T, next T) error // old is nil for a new resource
	check    func(next T) (key, cause string)                // may be nil; an empty cause means valid

	normalize func(T) T // returns a value as the server would; may be nil
}

// open returns the resource as a document. Its write function rereads the resource to detect
// concurrent changes.
func (r structResource[T]) open(ctx context.Context) (*document, error) {
	current, err := r.read(ctx)
	d := &document{value: current, suffix: ".yaml"}
	old := &current
	if errors.Is(err, client.ErrNotFound) {
		d.missing = err
		current = r.defaults
		old = nil
	} else if err != nil {
		return nil, err
	}
	d.parseStructured = func(_ context.Context, from sourceFile) (string, error) {
		next, faults := overlay(current, from)
		if r.check != nil {
			if key, cause := r.check(next); cause != "" {
				faults = append(faults, from.errorAt(cause, key))
			}
		}
		if err := faults.Err(); err != nil {
			return "", err
		}
		if r.normalize != nil {
			next = r.normalize(next)
		}
		return toYAML(next)
	}
	d.write = func(ctx context.Context, text string) error {
		var next T
		again, err := r.open(ctx)
		if err = cmp.Or(err, decodeYAML(ctx, text, &next)); err != nil {
			return err
		}
		if again.stored() != d.stored() {
			return Exitf(ExitConflict, "the item was modified or deleted by another user after it was read; nothing was written")
		}
		return r.write(ctx, old, next)
	}
	d.text, err = toYAML(current)
	return d, err
}

// exportItem is one resource in an export file.
type exportItem[T any] struct {
	Name  string `json:"name"`
	Group string `json:"group,omitempty"`
	Kind  string `json:"kind,omitempty"` // rules only
	Spec  T      `json:"spec"`
}

// openNamed opens the named document instead of the one in the command's arguments.
func (k resourceKind) openNamed(ctx context.Context, c Call, name, group, kind string) (*document, error) {
	if err := c.flags.Set("kind", kind); err != nil && kind != "" {
		return nil, fmt.Errorf("kind is not a valid field for a %s", k.name)
	}
	c.Args, c.Group = []string{name}, cmp.Or(group, c.Group)
	return k.open(ctx, &c)
}

// exportCommand returns the export command, which prints the resources returned by list.
func (k resourceKind) exportCommand(list func(context.Context, *Call) ([]exportItem[any], error)) *Command {
	return &Command{Name: k.name + " export", Summary: "Print all " + k.name + "s in the format that import reads", Flags: k.flags, Run: func(ctx context.Context, c *Call) error {
		all, err := list(ctx, c)
		if err != nil {
			return err
		}
		out := []exportItem[any]{}
		for _, it := range withProgress(c, "Read", all) {
			d, err := k.openNamed(ctx, *c, it.Name, it.Group, it.Kind)
			if err != nil {
				return err
			}
			it.Spec = d.value
			if d.missing == nil && (c.Group == "" || it.Group == "" || it.Group == c.Group) {
				out = append(out, it)
			}
		}
		return c.Print(out, nil)
	}}
}

func (k resourceKind) importCommand() *Command {
	return &Command{
		Name: k.name + " import", Args: "FILE", Summary: "Create or update " + k.name + "s from an exported file",
		Flags: combineFlags(k.flags, k.writeFlags), Run: k.runImport,
	}
}

// pendingImport is an import item that changes its resource.
type pendingImport struct {
	*document

	next string
	at   textfile.Fault // the item's position in the file; Cause holds the item's name
}

// runImport implements the import command. It parses all items before it writes any.
func (k resourceKind) runImport(ctx context.Context, c *Call) error {
	text, err := readFile(ctx, c, c.Args[0])
	if err != nil {
		return err
	}
	from, err := parseSource(ctx, c.Args[0], text)
	if err != nil {
		return err
	}
	changes, err := k.parseItems(ctx, c, from)
	if err != nil {
		return fmt.Errorf("%w\nnothing was written", err)
	}
	for _, p := range withProgress(c, "Imported", changes) {
		if err := p.write(ctx, p.next); err != nil {
			return fmt.Errorf("%s: %w; the preceding items were imported", p.at.Error(), err)
		}
	}
	c.Notef("%s imported", pluralize(int64(len(changes)), k.name))
	written, unchanged := len(changes), len(from.docs[0].Content)-len(changes)
	return c.Print(map[string]int{"written": written, "unchanged": unchanged}, func() error {
		return c.Printf("%d written, %d unchanged\n", written, unchanged)
	})
}

// parseItems returns the items that change something, and the errors of all items.
func (k resourceKind) parseItems(ctx context.Context, c *Call, from sourceFile) (changes []pendingImport, err error) {
	if err := from.checkSingleDocument(); err != nil {
		return nil, err
	} else if from.docs[0].Kind != yaml.SequenceNode {
		return nil, from.errorAt("expected a list of items with name and spec, in the format that \"pharos " + k.name + " export\" prints")
	}
	var items []exportItem[yaml.Node]
	faults := faultsOf(textfile.Decode(from.file, from.docs[0], &items))
	lines := map[[2]string]int{} // the line of each item in changes, by name and group
	for i := range withProgress(c, "Checked", items) {
		it := &items[i]
		at := textfile.Fault{File: from.file, Line: from.docs[0].Content[i].Line, Cause: k.name + " " + it.Name}
		p, err := k.parseItem(ctx, c, it, at)
		key := [2]string{it.Name, cmp.Or(it.Group, c.Group)}
		switch itemFaults := faultsOf(err); {
		case itemFaults != nil:
			faults = append(faults, itemFaults...)
		case err != nil:
			return nil, errors.Join(faults.Err(), fmt.Errorf("%s: %w", at.Error(), err))
		case p.next == p.stored(): // the item changes nothing
		case lines[key] > 0:
			at.Cause = fmt.Sprintf("%s is already defined on line %d", at.Cause, lines[key])
			faults = append(faults, at)
		default:
			changes = append(changes, p)
			lines[key] = at.Line
		}
	}
	return changes, faults.Err()
}

// parseItem parses one item of an import file. It returns a textfile.Fault or textfile.Faults if
// the item is invalid. Any other error would also affect the following items, so the caller stops.
func (k resourceKind) parseItem(ctx context.Context, c *Call, it *exportItem[yaml.Node], at textfile.Fault) (p pendingImport, err error) {
	p.at = at
	switch {
	case it.Name == "" || it.Spec.IsZero():
		at.Cause = "each item requires name and spec"
		return p, at
	case it.Kind != "" && c.flags.Lookup("kind") == nil:
		at.Cause = "kind is not a valid field for a " + k.name
		return p, at
	}
	if p.document, err = k.openNamed(ctx, *c, it.Name, it.Group, it.Kind); err == nil {
		p.next, err = p.parseStructured(ctx, sourceFile{file: at.File, docs: []*yaml.Node{&it.Spec}})
	}
	if e, ok := errors.AsType[*client.Error](err); ok && e.Status == http.StatusBadRequest && ExitCode(err) == ExitFailure {
		at.Cause += ": " + err.Error()
		return p, at
	}
	return p, err
}

func mapSlice[T, V any](all []T, f func(T) V) []V {
	out := make([]V, len(all))
	for i, x := range all {
		out[i] = f(x)
	}
	return out
}
