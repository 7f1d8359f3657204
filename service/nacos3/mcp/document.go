package mcp

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
)

// object is a JSON object without null members. The members that its shape declares are decoded. All
// others remain json.RawMessage, so that the fields of newer clients and the order of a schema's
// properties are preserved.
type object map[string]any

func (o object) text(name string) string {
	s, _ := o[name].(string)
	return s
}

func (o object) child(name string) object {
	c, _ := o[name].(object)
	return c
}

func (o object) list(name string) []object {
	l, _ := o[name].([]object)
	return l
}

func (o object) remove(names ...string) {
	for _, name := range names {
		delete(o, name)
	}
}

// copyFrom gives each named member the value that it has in src, or removes it if src lacks it.
func (o object) copyFrom(src object, names ...string) {
	for _, name := range names {
		o[name] = src[name]
		if src[name] == nil {
			delete(o, name)
		}
	}
}

// shape declares the members of an object that Nacos 3.0 knows.
type shape map[string]member

type member struct {
	kind     kind
	of       shape  // of an object, or of the elements of a list or map
	fallback string // the JSON of a missing member; "" omits it
}

type kind int

const (
	anyKind kind = iota
	textKind
	boolKind
	rawObjectKind // an object that is not decoded
	objectKind
	listKind
	mapKind
)

// with adds the space-separated members of kind k to s, and returns s.
func (s shape) with(k kind, names string) shape {
	for name := range strings.FieldsSeq(names) {
		s[name] = member{kind: k}
	}
	return s
}

func versionShape() shape {
	return shape{}.with(textKind, "version release_date").with(boolKind, "is_latest")
}

func refShape() shape {
	return shape{}.with(textKind, "namespaceId groupName serviceName transportProtocol")
}

func serverShape() shape {
	front := shape{}.with(textKind, "type protocol endpointType path").with(anyKind, "endpointData").with(listKind, "headers")
	remote := shape{"serviceRef": {kind: objectKind, of: refShape()}, "frontEndpointConfigList": {kind: listKind, of: front}}
	return shape{
		"versionDetail":      {kind: objectKind, of: versionShape()},
		"remoteServerConfig": {kind: objectKind, of: remote.with(textKind, "exportPath")},
		"enabled":            {kind: boolKind, fallback: "true"},
	}.with(textKind, "id name protocol frontProtocol description version").
		with(rawObjectKind, "repository localServerConfig").with(listKind, "packages").with(anyKind, "capabilities")
}

func indexShape() shape {
	s := serverShape().with(textKind, "latestPublishedVersion "+pinnedMember)
	s[directMember] = member{kind: mapKind, of: shape{}.with(textKind, "address port")}
	s["versionDetails"] = member{kind: listKind, of: versionShape()}
	return s
}

func toolsShape() shape {
	return shape{
		"tools":           {listKind, shape{}.with(textKind, "name description").with(rawObjectKind, "inputSchema"), "[]"},
		"toolsMeta":       {mapKind, shape{"enabled": {kind: boolKind, fallback: "true"}}.with(rawObjectKind, "invokeContext templates"), "{}"},
		"securitySchemes": {listKind, shape{}.with(textKind, "id type scheme in name defaultCredential"), "[]"},
	}
}

func detailShape() shape {
	s, endpoints := serverShape(), member{kind: listKind, of: shape{}.with(anyKind, "protocol path headers")}
	s["backendEndpoints"], s["frontendEndpoints"] = endpoints, endpoints
	s["toolSpec"], s["allVersions"] = member{kind: objectKind, of: toolsShape()}, member{kind: listKind, of: versionShape()}
	return s
}

// parse decodes an object, and checks the types of the declared members.
func (s shape) parse(raw []byte) (_ object, err error) {
	var members map[string]json.RawMessage
	if json.Unmarshal(raw, &members) != nil || members == nil {
		return nil, errors.New("expected a JSON object")
	}
	for name, m := range s {
		if m.fallback != "" && isAbsent(string(members[name])) {
			members[name] = json.RawMessage(m.fallback)
		}
	}
	o := object{}
	for name, value := range members {
		if isAbsent(string(value)) {
			continue
		}
		if o[name], err = s[name].parse(value); err != nil {
			return nil, fmt.Errorf("%.64s: %w", name, err)
		}
	}
	return o, nil
}

func isAbsent(raw string) bool { return strings.TrimSpace(raw) == "" || raw == "null" }

func (m member) parse(raw json.RawMessage) (any, error) {
	switch m.kind {
	case textKind:
		if n, err := decode[json.Number](raw, "a number"); err == nil { // such as a port
			return n.String(), nil
		}
		return decode[string](raw, "a string")
	case boolKind:
		return decode[bool](raw, "true or false")
	case rawObjectKind:
		_, err := decode[struct{}](raw, "a JSON object")
		return raw, err
	case objectKind:
		return m.of.parse(raw)
	case listKind:
		elements, err := decode[[]json.RawMessage](raw, "a list")
		list := make([]object, len(elements))
		for i := 0; i < len(list) && err == nil; i++ {
			list[i], err = m.of.parse(elements[i])
		}
		return list, err
	case mapKind:
		elements, err := decode[map[string]json.RawMessage](raw, "a JSON object")
		each := shape{}
		for name := range elements {
			each[name] = member{kind: objectKind, of: m.of}
		}
		if err != nil {
			return nil, err
		}
		return each.parse(raw)
	default:
		return raw, nil
	}
}

func decode[T any](raw []byte, expected string) (v T, _ error) {
	if json.Unmarshal(raw, &v) != nil {
		return v, errors.New("expected " + expected)
	}
	return v, nil
}

// addNulls adds the declared members that o lacks as null, recursively.
func (s shape) addNulls(o object) {
	for name, m := range s {
		children := o.list(name)
		switch child := o.child(name); {
		case o[name] == nil:
			o[name] = nil
		case m.kind == mapKind:
			for key := range child {
				children = append(children, child.child(key))
			}
		case child != nil:
			children = []object{child}
		}
		for _, c := range children {
			m.of.addNulls(c)
		}
	}
}

// encode returns a parsed value as JSON, without escaping HTML.
func encode(v any) string {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	_ = e.Encode(v) // parsed JSON always encodes
	return strings.TrimSuffix(b.String(), "\n")
}
