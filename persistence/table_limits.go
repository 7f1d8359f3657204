package persistence

import "github.com/pharos-registry/pharos/persistence/textutil"

// fieldLimit is a string field of an op, with its API name and the width of its column in
// characters.
type fieldLimit struct {
	name, value string
	limit       int
}

// TooLong returns the API name and maximum length of the first field of op that is too long for its
// column. The name is empty if all fields fit.
func TooLong(op Op) (name string, limit int) {
	o, ok := op.(interface{ widths() []fieldLimit })
	if !ok {
		return "", 0
	}
	for _, w := range o.widths() {
		if !fitsWidth(w.value, w.limit) {
			return w.name, w.limit
		}
	}
	return "", 0
}

func fitsColumns(op Op) bool {
	name, _ := TooLong(op)
	return name == ""
}

func (k ConfigKey) widths() []fieldLimit {
	return []fieldLimit{{"dataId", k.DataID, 255}, {"group", k.Group, 128}, {"namespaceId", k.Tenant, 128}}
}

func (c PublishConfig) widths() []fieldLimit {
	return append(
		c.ConfigKey.widths(), fieldLimit{"srcIp", c.SrcIP, maxAddressLength}, fieldLimit{"note", c.Note, maxNoteLength}, fieldLimit{"encryptedDataKey", c.EncryptedDataKey, 1024},
		fieldLimit{"appName", textutil.Deref(c.AppName), 128}, fieldLimit{"type", textutil.Deref(c.Type), 64}, fieldLimit{"desc", textutil.Deref(c.Desc), 256}, fieldLimit{"use", textutil.Deref(c.Use), 64},
		fieldLimit{"effect", textutil.Deref(c.Effect), 64},
	)
}

func (g PublishGray) widths() []fieldLimit {
	return append(
		g.ConfigKey.widths(), fieldLimit{"srcIp", g.SrcIP, 100}, fieldLimit{"note", g.Note, maxNoteLength}, fieldLimit{"tag", g.Name, 50},
		fieldLimit{"encryptedDataKey", g.EncryptedDataKey, 256}, fieldLimit{"appName", g.AppName, 128},
	)
}

func (t CreateTenant) widths() []fieldLimit {
	return append(UpdateTenant{Name: t.Name, Desc: t.Desc}.widths(), fieldLimit{"namespaceId", t.ID, 128})
}

func (t UpdateTenant) widths() []fieldLimit {
	return []fieldLimit{{"namespaceName", t.Name, 128}, {"namespaceDesc", textutil.Deref(t.Desc), 256}}
}

func (u CreateUser) widths() []fieldLimit {
	return []fieldLimit{{"username", u.Name, 50}, {"password", u.Password, 500}, {"role", u.First, 50}}
}

func (r AddRole) widths() []fieldLimit {
	return []fieldLimit{{"role", r.Role, 50}, {"username", r.User, 50}}
}

func (p AddPermission) widths() []fieldLimit {
	return []fieldLimit{{"role", p.Role, 50}, {"resource", p.Resource, 512}, {"action", p.Action, 8}}
}
