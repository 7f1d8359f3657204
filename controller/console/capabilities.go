package console

import (
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
)

// capabilities is the server information that the console needs before login.
type capabilities struct {
	Level    int              `json:"apiLevel"`
	Product  string           `json:"product"`
	Version  string           `json:"version"`
	Nacos    string           `json:"compatible"`
	Build    string           `json:"uiBuild"`
	Now      int64            `json:"serverTime"` // server time in Unix milliseconds
	Mode     string           `json:"mode"`
	Function string           `json:"function"`
	Modules  map[string]bool  `json:"modules"`
	Features map[string]bool  `json:"features"`
	Auth     authState        `json:"auth"`
	Limits   map[string]int64 `json:"limits"`
	MaskKeys []string         `json:"maskKeys"` // the words that mark a key as secret
}

type authState struct {
	Enforced  bool   `json:"enforced"`
	Login     bool   `json:"loginRequired"`
	Setup     bool   `json:"setupNeeded"`
	SetupHere bool   `json:"setupHere"` // this caller may create the first administrator
	System    string `json:"system"`

	Closes        bool   `json:"closes,omitempty"`        // clients will have to log in once an administrator exists
	LocalOnly     bool   `json:"localOnly,omitempty"`     // only the server's own machine can use the console without a login
	SetupUser     string `json:"setupUser,omitempty"`     // the default name of the first administrator
	SetupReplaces bool   `json:"setupReplaces,omitempty"` // setup replaces the password of an existing user

	// The parts of the login policy that the login and password forms need.
	MinLength   int  `json:"minLength,omitempty"`
	MinClasses  int  `json:"minClasses,omitempty"`
	IdleSeconds int  `json:"idleSeconds,omitempty"`
	Lockout     bool `json:"lockout,omitempty"`
	SSOOnly     bool `json:"ssoOnly,omitempty"`
}

func (h *pageHandlers) capabilities(q *middleware.Request) (any, error) {
	about := &h.About
	c := capabilities{
		Level: 1, Product: "pharos", Version: about.Version, Nacos: about.Nacos, Build: about.Build(), Now: q.Arrived.UnixMilli(), Mode: about.Mode, Function: about.Function,
		Modules: map[string]bool{"config": about.HasConfig, "naming": about.HasNaming},
		Features: map[string]bool{
			"events": true, "metrics": true, "audit": true, "gray": true, "contentSearch": true,
			"ldap": about.AuthSystem == "ldap", "cluster": about.Mode == "cluster", "dev": about.Dev, "sampleData": about.SampleData,
			"dns": about.DNS, "paramCheck": about.ParamCheck,
		},
		Auth:   authState{Enforced: h.Guard.EnforcesClients(), Login: h.Guard.RequiresConsoleLogin(q), Setup: !h.Auth.HasAdmin(), System: about.AuthSystem},
		Limits: map[string]int64{"maxContent": about.MaxContent, "maxImport": about.MaxImport, "maxPage": form.MaxRows, "maxTokenLifetime": h.Auth.MaxTokenLifetime().Milliseconds()},
	}
	c.MaskKeys = about.MaskKeys
	c.Auth.SetupHere = c.Auth.Setup && h.SetUp(q)
	c.Auth.LocalOnly = h.Guard.IsConsoleLocalOnly()
	c.Auth.Closes = h.Guard.MayEnforceClients() && !c.Auth.Enforced
	if c.Auth.Setup {
		state := h.Auth.SetupState()
		c.Auth.SetupUser, c.Auth.SetupReplaces = state.User, state.Replaces
	}
	r := h.Auth.LoginRules()
	c.Auth.MinLength, c.Auth.MinClasses, c.Auth.IdleSeconds = r.MinLength, r.MinClasses, r.IdleSeconds
	c.Auth.Lockout, c.Auth.SSOOnly = r.MaxFailures > 0, r.SSOOnly || r.RejectPasswords
	return c, nil
}
