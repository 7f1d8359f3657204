package mcp

import (
	"cmp"
	"errors"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config/mask"
)

const (
	maxServerBytes   = 128 << 10
	maxToolsBytes    = 1 << 20 // also of the resources
	maxEndpointBytes = 4 << 10
	maxResponseBytes = 16 << 20
	maxFrontends     = 16
	maxVersions      = 500  // per server
	maxServers       = 2000 // per namespace
)

var (
	validName    = regexp.MustCompile(`^[\w./-]{1,128}$`)
	validVersion = regexp.MustCompile(`^[\w.:-]{1,64}$`) // it becomes part of a data ID
	validID      = regexp.MustCompile(`^[[:xdigit:]]{8}(-[[:xdigit:]]{4}){3}-[[:xdigit:]]{12}$`)
)

// spec is the parsed input of a write. Only server is never nil.
type spec struct {
	server, tools, resources, endpoint object

	direct *address // set by resolve for a DIRECT endpoint
}

func parseSpec(q *Request) (_ *spec, err error) {
	if isAbsent(q.Server) {
		return nil, service.Errorf(service.ParamMissing, "Required parameter 'serverSpecification' type McpServerBasicInfo is not present")
	}
	parse := func(name, text string, limit int, of shape) (o object) {
		if err == nil && !isAbsent(text) {
			o, err = parseParam(name, text, limit, of)
		}
		return o
	}
	endpoint := shape{"data": {kind: objectKind, of: refShape().with(textKind, "address port")}}.with(textKind, "type")
	p := &spec{
		server:    parse("serverSpecification", q.Server, maxServerBytes, serverShape()),
		tools:     parse("toolSpecification", q.Tools, maxToolsBytes, toolsShape()),
		resources: parse("resourceSpecification", q.Resources, maxToolsBytes, shape{}.with(listKind, "resources resourceTemplates")),
		endpoint:  parse("endpointSpecification", q.Endpoint, maxEndpointBytes, endpoint),
	}
	// Clients send back the members that a read adds. A reference could expose another server's config.
	p.server.remove("allVersions", "backendEndpoints", "frontendEndpoints", "namespaceId", "toolSpec", "resourceSpec", toolsRef, resourcesRef, "promptDescriptionRef")
	return p, err
}

func parseParam(name, text string, limit int, of shape) (object, error) {
	switch {
	case len(text) > limit:
		return nil, service.Errorf(service.TooLarge, "%s is limited to %d KiB; shorten it, or split the MCP server", name, limit>>10)
	case !utf8.ValidString(text):
		return nil, invalidf("%s must be valid UTF-8", name)
	case mask.Holds(text):
		return nil, invalidf("%s contains %s; replace it with the real secret", name, mask.Token)
	}
	o, err := of.parse([]byte(text))
	switch {
	case err == nil:
		return o, nil
	case errors.Unwrap(err) == nil && (name == "serverSpecification" || name == "toolSpecification"): // not about one member
		return nil, invalidf("serverSpecification or toolSpecification is invalid. Can't be parsed.")
	}
	return nil, invalidf("%s is invalid: %v", name, err)
}

var errNoName = service.Errorf(service.ParamMissing, "Required parameter 'serverSpecification.name' type String is not present")

// resolve validates p for the server q.Name, sets q.Version, and completes p.server.
func (p *spec) resolve(q *Request) error {
	q.Version = cmp.Or(p.server.child("versionDetail").text("version"), p.server.text("version"))
	switch {
	case q.Version == "":
		return invalidf("Version must be specified in parameter `serverSpecification`")
	case !validVersion.MatchString(q.Version):
		return invalidf("invalid version %.80q; use up to 64 letters, digits and _:.-", q.Version)
	case cmp.Or(p.server.text("name"), q.Name) != q.Name:
		return invalidf("an MCP server cannot be renamed; create a new one instead")
	case slices.ContainsFunc(p.tools.list("tools"), func(t object) bool { return t.text("name") == "" }):
		return invalidf("every tool in toolSpecification needs a name")
	}
	setVersion(p.server, q.Version)
	p.server["name"] = q.Name
	p.server.child("versionDetail").remove("is_latest")
	if isLocal(p.server) {
		return nil
	}
	if err := p.resolveBackend(q); err != nil {
		return err
	}
	return p.resolveFrontends(q)
}

// checkProtocol rejects an unknown protocol, unless the server x already uses it.
func (p *spec) checkProtocol(x index) error {
	switch protocol := p.server.text("protocol"); strings.ToLower(protocol) {
	case "stdio", "mcp-sse", "mcp-streamable", "http", "https", "dubbo",
		"sse", "streamable", "streamable-http", // the transport names of MCP frameworks
		"", strings.ToLower(x.text("protocol")):
		return nil
	default:
		return invalidf("unknown protocol %.64q; use stdio, mcp-sse, mcp-streamable, http, https or dubbo", protocol)
	}
}

func (p *spec) resolveBackend(q *Request) error {
	remote, data := p.server.child("remoteServerConfig"), p.endpoint.child("data")
	ref := object{"namespaceId": q.namespace(), "groupName": endpointsGroup, "serviceName": q.ownService(q.Version).Service}
	switch kind := strings.ToUpper(p.endpoint.text("type")); {
	case remote == nil:
		return invalidf("serverSpecification.remoteServerConfig is required unless the protocol is stdio")
	case p.endpoint == nil: // the instances register themselves
	case kind == typeRef:
		ref.copyFrom(data, "groupName", "serviceName")
		if err := checkRef(q, ref); err != nil {
			return err
		}
	case kind == typeDirect:
		a, err := newAddress(data.text("address"), data.text("port"))
		if err != nil {
			return err
		}
		p.direct = &a
	default:
		return invalidf("endpointSpecification.type must be DIRECT or REF")
	}
	ref.copyFrom(data, "transportProtocol")
	remote["serviceRef"] = ref
	return nil
}

func (p *spec) resolveFrontends(q *Request) (err error) {
	if len(frontends(p.server)) > maxFrontends {
		return service.Errorf(service.TooLarge, "frontEndpointConfigList is limited to %d entries; use a REF entry for more addresses", maxFrontends)
	}
	for _, front := range frontends(p.server) {
		switch front.text("endpointType") {
		case typeDirect:
			_, err = frontAddress(front)
		case typeRef:
			ref := frontRef(front)
			if err = checkRef(q, ref); err == nil {
				ref["namespaceId"], front["endpointData"] = q.namespace(), ref
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// checkRef validates a reference to a service, whose addresses all readers of the server will see.
func checkRef(q *Request, ref object) error {
	const maxGroup, maxService = 128, 512
	switch k := q.service(ref); {
	case k.Group == "" || k.Service == "":
		return service.Errorf(service.ParamMissing, "`namespaceId`, `groupName`, `serviceName` should be in remoteServerConfig data if type is `REF`")
	case len(k.Group) > maxGroup || len(k.Service) > maxService || strings.Count(k.Grouped(), "@@") > 1:
		return invalidf("groupName is limited to %d bytes and serviceName to %d, and neither may contain @@", maxGroup, maxService)
	default:
		return q.mayUse(k, auth.Read)
	}
}
