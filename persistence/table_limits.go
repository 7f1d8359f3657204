package persistence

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

func (o PublishConfig) widths() []fieldLimit {
	return append(
		o.ConfigKey.widths(), fieldLimit{"srcIp", o.SrcIP, maxAddressLength}, fieldLimit{"note", o.Note, maxNoteLength}, fieldLimit{"encryptedDataKey", o.EncryptedDataKey, 1024},
		fieldLimit{"appName", deref(o.AppName), 128}, fieldLimit{"type", deref(o.Type), 64}, fieldLimit{"desc", deref(o.Desc), 256}, fieldLimit{"use", deref(o.Use), 64},
		fieldLimit{"effect", deref(o.Effect), 64},
	)
}

func (o PublishGray) widths() []fieldLimit {
	return append(
		o.ConfigKey.widths(), fieldLimit{"srcIp", o.SrcIP, 100}, fieldLimit{"note", o.Note, maxNoteLength}, fieldLimit{"tag", o.Name, 50},
		fieldLimit{"encryptedDataKey", o.EncryptedDataKey, 256}, fieldLimit{"appName", o.AppName, 128},
	)
}

func (o CreateTenant) widths() []fieldLimit {
	return append(UpdateTenant{Name: o.Name, Desc: o.Desc}.widths(), fieldLimit{"namespaceId", o.ID, 128})
}

func (o UpdateTenant) widths() []fieldLimit {
	return []fieldLimit{{"namespaceName", o.Name, 128}, {"namespaceDesc", deref(o.Desc), 256}}
}

func (o CreateUser) widths() []fieldLimit {
	return []fieldLimit{{"username", o.Name, 50}, {"password", o.Password, 500}, {"role", o.First, 50}}
}

func (o AddRole) widths() []fieldLimit {
	return []fieldLimit{{"role", o.Role, 50}, {"username", o.User, 50}}
}

func (o AddPermission) widths() []fieldLimit {
	return []fieldLimit{{"role", o.Role, 50}, {"resource", o.Resource, 512}, {"action", o.Action, 8}}
}
