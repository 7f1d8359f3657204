package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/service"
)

// The change history subject kinds, for namespaces and for the server.
const (
	namespaceKinds = "config,change set,description,draft,service,instance,health,cluster,card,intentions,split,plans,kept drain,objective,silence," +
		"namespace,protection,reviewed namespace"
	serverKinds = "zone,user,password,role,permission,token,login,login policy,account,lockout,switch,receiver,server"
)

func changeCommands() []*Command {
	return []*Command{
		{
			Name: "changes", Args: "[NAME]", Summary: "List and undo the changes to a namespace, config or service", Run: listChanges,
			Flags: combineFlags(allNamespacesFlag, limitFlag, func(f *flag.FlagSet) {
				f.String("since", "", "show only changes after this `time`: '2006-01-02 15:04', or an age such as 2h or 2d")
				f.String("kind", "", "show only these comma-separated `kinds`, such as config,instance,zone")
				f.String("by", "", "show only changes made by the user or token with this `name`")
			}),
		},
		{
			Name: "changes undo", Args: "ID...", Summary: "Undo changes by ID; fails if they conflict with later changes", Run: undoChanges,
			Flags: combineFlags(changeRequestFlags, dryRunFlag, yesFlag, forceAccessFlag, earlierSecretsFlags),
		},
	}
}

// describedEvent is an event with a human-readable description.
type describedEvent struct {
	client.Event

	Sentence string `json:"sentence"`
}

// changeQuery builds the event query from the flags. The returned namespace is empty, which selects
// all namespaces and server-wide events, with --all-namespaces or if --kind names a server-wide
// kind.
func changeQuery(c *Call) (q *client.EventQuery, namespace string, err error) {
	q = &client.EventQuery{Kinds: service.Items(Flag[string](c, "kind")), Group: c.Group, Name: c.Arg(0), User: Flag[string](c, "by")}
	if group, name, ok := strings.Cut(q.Name, "/"); ok && q.Group == "" { // with --group, the slash is part of a service name
		q.Group, q.Name = group, name
	}
	if len(q.Kinds) == 0 {
		q.Without = []string{"login"}
	}
	if since := Flag[string](c, "since"); since != "" {
		q.Since, err = parseTimeFlag("since", since)
	}
	if !Flag[bool](c, allNamespacesFlagName) && !slices.ContainsFunc(q.Kinds, isServerKind) {
		namespace = cmp.Or(c.Namespace, publicNamespace)
	}
	return q, namespace, err
}

func isServerKind(kind string) bool { return slices.Contains(service.Items(serverKinds), kind) }

// findChanges returns the newest events that match q, up to --limit, or all of them if --limit is
// 0. Without --all-namespaces, it drops events from namespaces other than the selected one.
func findChanges(ctx context.Context, c *Call, q *client.EventQuery, namespace string) (all []describedEvent, _ error) {
	limit, gaps := Flag[uint](c, "limit"), map[string]bool{}
	for page, err := range (client.ChangeHistory{Client: c.Client, Namespace: namespace}).Events(ctx, q) {
		if err != nil {
			return nil, err
		}
		warnAboutGaps(c, &page, gaps)
		for _, e := range page.Items {
			if in := e.Subject.Namespace; in == "" || in == cmp.Or(c.Namespace, publicNamespace) || Flag[bool](c, allNamespacesFlagName) {
				all = append(all, describedEvent{Event: e})
			}
		}
		if limit > 0 && uint(len(all)) > limit {
			break
		}
	}
	describeEvents(all)
	return applyLimit(c, all), nil
}

// warnAboutGaps warns about events that may be missing from a page. warned suppresses repeated
// warnings.
func warnAboutGaps(c *Call, page *client.EventPage, warned map[string]bool) {
	once := func(format, what string) {
		if !warned[what] {
			warned[what] = true
			c.Notef(format, what)
		}
	}
	for _, node := range page.Nodes {
		if !node.OK {
			once("Node %s is unreachable, so changes made through it may be missing.", node.Address)
		}
	}
	if page.Lacking != "" {
		once("Config changes could not be listed: %s", page.Lacking)
	}
}

func listChanges(ctx context.Context, c *Call) error {
	q, namespace, err := changeQuery(c)
	if err != nil {
		return err
	}
	rows, err := findChanges(ctx, c, q, namespace)
	if rows, err = checkFilteredList(ctx, c, rows, err, configAccess, serviceAccess); err != nil {
		return err
	}
	kinds := service.Items(namespaceKinds + "," + serverKinds)
	for _, kind := range q.Kinds { // accept an unknown kind that a row has; the server may be newer
		if !slices.Contains(kinds, kind) && !slices.ContainsFunc(rows, func(x describedEvent) bool { return x.Subject.Kind == kind }) {
			return Usagef("--kind must be one of %s, not %q", strings.Join(kinds, ", "), kind)
		}
	}
	if Flag[bool](c, allNamespacesFlagName) {
		return Table(c, rows, "ID\tTIME\tNAMESPACE\tCHANGE", func(x describedEvent) []any {
			return []any{x.ID, localTime(x.At), cmp.Or(x.Subject.Namespace, "-"), x.Sentence}
		})
	}
	return Table(c, rows, "ID\tTIME\tCHANGE", func(x describedEvent) []any { return []any{x.ID, localTime(x.At), x.Sentence} })
}

func undoChanges(ctx context.Context, c *Call) (err error) {
	write := func(opts client.Consent) error {
		opts.Force = c.isOn("force")
		skipped, err := historyOf(c).Undo(ctx, c.Args, opts)
		if len(skipped) > 0 {
			return Exitf(ExitConflict, "some changes were undone, but these were skipped: %s", strings.Join(skipped, "; "))
		}
		return err
	}
	var p *service.Preview
	if c.isOn("dry-run") {
		err = runDryRun(c, write)
	} else if p, err = confirmUndo(ctx, c, write); err == nil {
		err = c.reportSuccess(write(writeOptions(c)), "Undone.")
	}
	if e, ok := errors.AsType[*client.Error](err); ok && e.Key == "undo_conflict" {
		printUndoConflict(c, e)
	}
	return suggestRepair(ctx, c, p, err)
}

// confirmUndo prints the warnings of an undo. On a terminal, it shows the preview and prompts if
// the undo would delete configs. It returns the preview, if there is one.
func confirmUndo(ctx context.Context, c *Call, write writeFunc) (*service.Preview, error) {
	if _, terminal := stdinTerminal(c); !terminal || c.isOn("yes") || c.isOn("propose") {
		p, err := optionalPreview(ctx, c, write)
		noteWarnings(c, p)
		return p, cmp.Or(err, checkEarlierSecrets(c, p))
	}
	p, err := fetchPreview(c, write)
	if err = cmp.Or(err, checkEarlierSecrets(c, p)); err != nil {
		return p, err
	}
	var deleted int64
	var namespaces []string
	for i := range p.Effects {
		if e := &p.Effects[i]; e.Kind == configKind && e.Action == "delete" && e.Part == "" {
			deleted, namespaces = deleted+1, append(namespaces, cmp.Or(e.Namespace, publicNamespace))
		}
	}
	if deleted == 0 {
		noteWarnings(c, p)
		return p, nil
	}
	if err := appendPreview(c, p); err != nil {
		return p, err
	}
	slices.Sort(namespaces)
	return p, promptToConfirm(ctx, c, fmt.Sprintf("This undo deletes %s in namespace %s on %s. Continue?",
		pluralize(deleted, "config"), strings.Join(slices.Compact(namespaces), ", "), c.Server))
}

// printUndoConflict prints the conflicting lines to standard error, with the markers that Git uses.
func printUndoConflict(c *Call, e *client.Error) {
	lines := func(param string) string {
		text := e.Param(param)
		if text != "" && !strings.HasSuffix(text, "\n") {
			text += "\n"
		}
		return escapeControls(text)
	}
	c.Notef("Conflict in %s at line %s:", e.Param("subject"), e.Param("line"))
	_, _ = io.WriteString(c.Stderr, "<<<<<<< current\n"+lines("current")+"=======\n"+lines("restored")+">>>>>>> after the undo\n")
}

// describeEvents sets the sentences of events, which must be sorted newest first.
func describeEvents(all []describedEvent) {
	for i := range slices.Backward(all) {
		e := &all[i].Event
		all[i].Sentence = describeEvent(e, cmp.Or(describeRolloutStep(e, all[:i]), describeAction(e)))
		e.Promoted = false // not part of the command's JSON
	}
}

// describeEvent returns a sentence that states who performed the action of e.
func describeEvent(e *client.Event, action string) string {
	actor := "an anonymous user"
	switch {
	case e.Job == "config guard" && e.User == "", e.Job == "split guard":
		actor = "the guard"
	case e.User != "":
		actor = e.User
	case e.Address != "":
		actor += " at " + e.Address
	case e.Job != "":
		actor = "the server"
	}
	text, note := actor+" "+action, e.Note
	if approval := ", approved by " + e.Approver; e.Approver != "" {
		text += approval
		if i := strings.LastIndex(note, "(draft "); i >= 0 && strings.HasSuffix(note, approval+")") { // the stored note repeats the approval
			note = strings.TrimSpace(note[:i])
		}
	}
	if e.Job == "config guard" {
		note = strings.TrimPrefix(note, "Rolled back by the guard: ")
	}
	if note != "" {
		text += " (" + note + ")"
	}
	return text
}

func describeAction(e *client.Event) string {
	x, deleted := &e.Subject, e.Action == "delete"
	switch {
	case x.Kind == "login":
		return "logged in or out"
	case e.Action == "call":
		return "called " + e.Call + " for " + describeSubject(e)
	case x.Kind == "draft" && !deleted:
		return changeRequestVerb(e) + " " + describeSubject(e)
	case x.Kind == "change set" && x.Name == "draft":
		return "changed " + pluralize(int64(e.Count), "config") + " through a change request"
	case x.Kind == "change set":
		return fmt.Sprintf("changed %s in one %s", pluralize(int64(e.Count), "config"), x.Name)
	case x.Kind == "role" && deleted && x.Part != "":
		return "removed role " + x.Name + " from " + x.Part
	case x.Kind == "role" && x.Part != "":
		return "assigned role " + x.Name + " to " + x.Part
	case x.Kind == "permission" && deleted:
		return "revoked " + x.Part + " on " + x.Name + " from role " + x.Group
	case x.Kind == "permission":
		return "granted " + x.Part + " on " + x.Name + " to role " + x.Group
	case x.Kind == "kept drain" && deleted:
		return "ended the kept drain of " + x.Name
	case x.Kind == "kept drain":
		return "started a kept drain of " + x.Name
	case x.Kind == "lockout" && deleted:
		return "unlocked " + x.Name
	case x.Kind == "login policy":
		return "changed the login policy" + changedFields(rulesIn(e.Before), rulesIn(e.After))
	case x.Kind == "account":
		return describeMark(e)
	case e.Action == "create":
		return "created " + describeSubject(e)
	case deleted:
		return "deleted " + describeSubject(e)
	case x.Kind == "config": // the before and after states are only digests
		return "changed " + describeSubject(e)
	}
	return "changed " + describeSubject(e) + changedFields(e.Before, e.After)
}

// changeRequestVerb returns the verb for the state that an event gave a change request.
func changeRequestVerb(e *client.Event) string {
	var after struct{ State string }
	_ = json.Unmarshal(e.After, &after) // without a state, the verb describes the action
	verbs := map[string]string{
		"open": "submitted", "approved": "approved", "rejected": "rejected", "withdrawn": "withdrew",
		"applying": "started to apply", "applied": "applied", "failed": "could not apply", "outdated": "could not apply",
	}
	if e.Action == "create" {
		return cmp.Or(verbs[after.State], "created")
	}
	return cmp.Or(verbs[after.State], "changed")
}

// describeSubject returns a noun phrase for an event's subject.
func describeSubject(e *client.Event) string {
	x := &e.Subject
	name := cmp.Or(x.Name, x.Namespace)
	if x.Group != "" {
		name = x.Group + "/" + name
	}
	_, address, _ := strings.Cut(x.Part, "/")
	switch x.Kind {
	case "instance":
		return "the instance " + address + " of " + name
	case "health":
		return "the health of " + address + " of " + name
	case "cluster":
		return "the cluster " + x.Part + " of " + name
	case "description", "password", "protection", "intentions", "objective":
		return "the " + x.Kind + " of " + name
	case "card":
		return "the catalog entry of " + name
	case "split":
		return "the rollout of " + name
	case "plans":
		return "the drains and ramp-ups of " + name
	case "draft":
		return "the change request " + name
	case "reviewed namespace":
		return "the approval policy of " + name
	}
	if x.Part != "" {
		return "a rollout of the " + x.Kind + " " + name
	}
	return "the " + x.Kind + " " + name
}

// changedFields returns a sentence suffix, such as ": weight from 1 to 2", that lists up to four
// fields that differ between two JSON objects. It omits long values. It returns "" if no field
// differs or the JSON is invalid.
func changedFields(before, after json.RawMessage) string {
	const maxFields, maxValueLen = 4, 30
	var previous, now map[string]json.RawMessage
	if json.Unmarshal(before, &previous) != nil || json.Unmarshal(after, &now) != nil {
		return ""
	}
	var fields []string
	for _, name := range sortedKeys(previous, now) {
		switch from, to := cmp.Or(string(previous[name]), "none"), cmp.Or(string(now[name]), "none"); {
		case from == to:
		case max(len(from), len(to)) > maxValueLen:
			fields = append(fields, name)
		default:
			fields = append(fields, name+" from "+from+" to "+to)
		}
	}
	if len(fields) > maxFields {
		fields = append(fields[:maxFields], "...")
	} else if len(fields) == 0 {
		return ""
	}
	return ": " + strings.Join(fields, ", ")
}
