package persistence

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"

	"github.com/pharos-registry/pharos/persistence/atomicfile"
)

const (
	// takeoverMark is set by the first server that uses the database.
	takeoverMark = "takeover"

	// The values of takeoverMark. Release 0.5.0 always wrote fromOther.
	fromNacos3 = "nacos3"
	fromOther  = "true"
)

// takeover records whether Pharos took the database over from Nacos 3. The first server decides, so
// that later changes to the rows cannot change authentication. The decision is stored in
// pharos_marks for other nodes, and in a local file for a startup during an outage.
type takeover struct {
	file     string // exists if isNacos3; "" without a local copy
	isNacos3 bool

	misdetected bool // the layout of Nacos 3 is in use only by the mistake of an earlier release
}

// Nacos3 reports whether the database comes from Nacos 3. detected is the result for the current layout, and is
// false during an outage. recorded is the decision that was stored when Pharos took the database over.
func (x *External) Nacos3() (detected, recorded bool) {
	c := x.external.primary.Load()
	// A schema without config_info_gray predates Nacos 3, whichever tenant its rows have.
	hasNacos3Layout := c != nil && c.layout.publicTenantID != "" && c.layout.hasGray
	detected = hasNacos3Layout && !x.external.createdSchema.Load() && !x.external.takeover.misdetected
	return detected, x.external.takeover.isNacos3
}

// noteMisdetection sets takeover.misdetected. It runs once, after the first connection.
func (e *externalDB) noteMisdetection(ctx context.Context) {
	c := e.primary.Load()
	if detected, recorded := (&External{e.db}).Nacos3(); detected && !recorded && cmp.Or(c.layoutSetting, e.layoutSetting) == "" {
		all, err := readPublicPairs(ctx, c.db, c.layout)
		// After an error, the database still counts as a Nacos 3 database, for which a login is required.
		e.takeover.misdetected = err == nil && all.isMisdetected(c.layout)
	}
}

// load reads the local record. It runs before the first connection.
func (t *takeover) load(o ExternalOptions) error {
	if !o.Takeover || o.LocalCopy == "" {
		return nil
	}
	t.file = o.LocalCopy + "." + fromNacos3
	_, err := os.Stat(t.file)
	t.isNacos3 = err == nil
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// markTakeover sets takeoverMark, or adopts its value. Call it before any other Pharos table or mark
// is written, and before the local copy is filled.
func (e *externalDB) markTakeover(ctx context.Context) error {
	t := &e.takeover
	proposed := fromOther
	if detected, recorded := (&External{e.db}).Nacos3(); recorded || (detected && !e.wasUsedBefore(ctx)) {
		proposed = fromNacos3
	}
	stored, err := e.db.readMark(ctx, takeoverMark)
	if stored == "" && !e.rehearsal {
		stored, err = e.db.setMark(ctx, takeoverMark, proposed)
	}
	if err != nil && !errors.Is(err, ErrUnsupported) {
		e.db.log.Warn("failed to record the takeover in the database; will retry at next startup", "error", err)
	}
	// The stored mark takes precedence over the proposal. Only a new decision for Nacos 3 is recorded locally.
	if t.isNacos3 || cmp.Or(stored, proposed) != fromNacos3 {
		return nil
	}
	t.isNacos3 = true
	if t.file == "" || e.rehearsal {
		return nil
	}
	return atomicfile.Write(t.file, nil)
}
