package persistence

// fieldLimit is a string field of an op, with its API name and the width of its column in
// characters.
type width struct {
	name, text string
	most       int
}

// TooLong returns the API name and maximum length of the first field of op that is too long for its
// column. The name is empty if all fields fit.
func TooLong(op Op) (name string, most int) {
	o, ok := op.(interface{ widths() []width })
	if !ok {
		return "", 0
	}
	for _, w := range o.widths() {
		if !fit(w.text, w.most) {
			return w.name, w.most
		}
	}
	return "", 0
}

func fits(op Op) bool {
	name, _ := TooLong(op)
	return name == ""
}

func (k ConfigKey) widths() []width {
	return []width{{"dataId", k.DataID, 255}, {"group", k.Group, 128}, {"namespaceId", k.Tenant, 128}}
}

func (o PublishConfig) widths() []width {
	return append(
		o.ConfigKey.widths(), width{"srcIp", o.SrcIP, widestAddress}, width{"note", o.Note, maxNote}, width{"encryptedDataKey", o.EncryptedDataKey, 1024},
		width{"appName", deref(o.AppName), 128}, width{"type", deref(o.Type), 64}, width{"desc", deref(o.Desc), 256}, width{"use", deref(o.Use), 64},
		width{"effect", deref(o.Effect), 64},
	)
}

func (o PublishGray) widths() []width {
	return append(
		o.ConfigKey.widths(), width{"srcIp", o.SrcIP, 100}, width{"note", o.Note, maxNote}, width{"tag", o.Name, 50},
		width{"encryptedDataKey", o.EncryptedDataKey, 256}, width{"appName", o.AppName, 128},
	)
}

func (o CreateTenant) widths() []width {
	return append(UpdateTenant{Name: o.Name, Desc: o.Desc}.widths(), width{"namespaceId", o.ID, 128})
}

func (o UpdateTenant) widths() []width {
	return []width{{"namespaceName", o.Name, 128}, {"namespaceDesc", deref(o.Desc), 256}}
}

func (o CreateUser) widths() []width {
	return []width{{"username", o.Name, 50}, {"password", o.Password, 500}, {"role", o.First, 50}}
}

func (o AddRole) widths() []width { return []width{{"role", o.Role, 50}, {"username", o.User, 50}} }

func (o AddPermission) widths() []width {
	return []width{{"role", o.Role, 50}, {"resource", o.Resource, 512}, {"action", o.Action, 8}}
}
