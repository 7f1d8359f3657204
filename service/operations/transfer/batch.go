package transfer

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
)

// Limits of a batch of configs. A config that exceeds MaxBatchBytes forms a batch of its own.
const (
	MaxBatch      = 200
	MaxBatchBytes = 2 << 20
)

// Item is the result of reading one config of a batch: its record or its history.
type Item struct {
	Record  Record    `json:"record,omitempty"`
	History []Version `json:"history,omitempty"`
	Error   string    `json:"error,omitempty"` // why this config could not be read
}

// Size estimates the bytes that a record and its history take in a request.
func Size(r Record, history []Version) (size int) {
	const versionOverhead = 256
	for _, value := range r {
		size += len(value)
	}
	for i := range history {
		size += len(history[i].Content) + len(Text(history[i].ExtInfo)) + versionOverhead
	}
	return size
}

// checkBatch validates the keys of a batch as a whole, and converts them.
func (s *Server) checkBatch(keys []Key) ([]config.Key, error) {
	if len(keys) == 0 || len(keys) > MaxBatch {
		return nil, service.Errorf(service.BadParam, "a batch must have 1 to %d configs", MaxBatch)
	}
	if s.Config == nil {
		return nil, s.checkKey(Key{Kind: Config})
	}
	all := make([]config.Key, len(keys))
	for i, k := range keys {
		all[i] = k.configKey()
		if k.Kind != Config || k.Namespace != keys[0].Namespace || slices.Contains(all[:i], all[i]) {
			return nil, service.Errorf(service.BadParam, "a batch must consist of different configs of one namespace")
		}
	}
	return all, nil
}

// GetConfigs is Get for a batch of configs. It returns an item for each of the first keys, and stops when the
// items reach MaxBatchBytes.
func (s *Server) GetConfigs(ctx context.Context, keys []Key) (items []Item, _ error) {
	configKeys, err := s.checkBatch(keys)
	if err = cmp.Or(err, s.ensureCurrent(ctx)); err != nil {
		return nil, err
	}
	ctx = s.Config.ReadAhead(persistence.WithoutFallback(ctx), configKeys)
	for size := 0; len(items) < len(keys) && size < MaxBatchBytes; {
		k := keys[len(items)]
		if err := s.checkKey(k); err != nil {
			items = append(items, Item{Error: service.Text(err)})
			continue
		}
		switch row, err := s.Config.Detail(ctx, k.configKey()); {
		case err == nil:
			items = append(items, Item{Record: configRecord(row)})
			size += Size(items[len(items)-1].Record, nil)
		case row != nil: // the content is unreadable
			items = append(items, Item{Error: service.Text(err)})
		default:
			return nil, err
		}
	}
	return items, nil
}

// Histories is History for a batch of configs. It returns an item for each of the first keys, and at least one.
func (s *Server) Histories(ctx context.Context, keys []Key) ([]Item, error) {
	configKeys, err := s.checkBatch(keys)
	if err = cmp.Or(err, s.ensureCurrent(ctx)); err != nil {
		return nil, err
	}
	histories, err := s.Store.DB.Histories(ctx, configKeys, MaxVersions, MaxBatchBytes)
	if err != nil {
		return nil, service.Stored(err)
	}
	if len(histories) == 0 { // the first history does not fit in one read
		all, err := s.rows().History(ctx, keys[0])
		return []Item{s.historyItem(ctx, keys[0], all, err)}, nil
	}
	items := make([]Item, len(histories))
	for i, rows := range histories {
		slices.Reverse(rows)
		all, err := Newest(rows, func(v Version) (*Version, error) { return &v, nil })
		items[i] = s.historyItem(ctx, keys[i], all, err)
	}
	return items, nil
}

func (s *Server) historyItem(ctx context.Context, k Key, all []Version, err error) Item {
	if err = cmp.Or(s.checkKey(k), service.Stored(err)); err != nil {
		return Item{Error: service.Text(err)}
	}
	return Item{History: s.withoutDeletedNamespace(ctx, k, all)}
}

// PutConfigs applies changes to configs of one namespace, as one change set. It returns the reason why each
// change was rejected, or nil for a change that was applied. A rejection does not affect the other changes.
func (s *Server) PutConfigs(ctx context.Context, changes []Change, author config.Author) (rejections []error, _ error) {
	keys := make([]Key, len(changes))
	for i := range changes {
		keys[i] = changes[i].Key
	}
	configKeys, err := s.checkBatch(keys)
	if err != nil {
		return nil, err
	}
	author.Note = persistence.ArrivalNote + changes[0].Origin
	set := s.Config.NewSet("import", keys[0].Namespace, author)
	set.Anyway = true // like a single write, a batch needs no quorum if the database is external
	planning := set.Plan(s.Config.ReadAhead(ctx, configKeys))
	rejections = make([]error, len(changes))
	for i := range changes {
		rejections[i] = s.planConfig(planning, &changes[i], author)
		if service.Is(rejections[i], service.Unavailable) {
			return nil, rejections[i]
		}
	}
	// Import the history first, so that an interruption cannot leave a config without it.
	if err := s.importHistories(ctx, changes, rejections); err != nil {
		return nil, err
	}
	set.Writes = slices.DeleteFunc(set.Writes, func(w *config.Write) bool { return rejections[slices.Index(configKeys, w.Key)] != nil })
	if _, err := set.Apply(ctx); err != nil {
		return nil, err
	}
	for _, w := range set.Writes {
		i := slices.Index(configKeys, w.Key)
		rejections[i] = cmp.Or(rejections[i], w.Err)
	}
	return rejections, nil
}

// planConfig validates a change, and adds its write to the change set of ctx.
func (s *Server) planConfig(ctx context.Context, c *Change, author config.Author) error {
	if err := s.checkChange(c); err != nil {
		return err
	}
	author.Note = persistence.ArrivalNote + c.Origin
	if c.Record == nil {
		c.History = nil
		return s.Config.RemoveExactly(ctx, c.Key.configKey(), c.Expect, author)
	}
	field := func(name string) *string {
		if c.Record[name] == "" && c.Expect == "" {
			return nil
		}
		return new(c.Record[name])
	}
	p := c.asPublish(author)
	p.Type, p.AppName, p.Desc, p.Tags = field("type"), field("appName"), field("desc"), field("config_tags")
	p.Use, p.Effect, p.Schema = field("use"), field("effect"), field("schema")
	p.ExactTags = true // the copy must compare equal to its source
	if err := cmp.Or(s.Config.CheckNamed(p.Key, p.Content), p.CheckAbout(), s.Gate(p.Key), prepareHistory(c.History)); err != nil {
		return err
	}
	return s.Config.Publish(ctx, p)
}

// prepareHistory validates imported versions, and sets their MD5s.
func prepareHistory(rows []Version) error {
	if len(rows) > MaxVersions || len(JSON(rows)) > MaxHistoryBytes {
		return service.Errorf(service.TooLarge, "a config's imported history is limited to %d versions and %d MB; omit the oldest versions", MaxVersions, MaxHistoryBytes>>20)
	}
	for i, v := range rows {
		if !slices.Contains([]string{"I", "U", "D"}, strings.TrimSpace(v.Op)) || v.Modified.Unix() < 0 {
			return service.Errorf(service.BadParam, "each history version must have a timestamp and the operation I, U or D")
		}
		rows[i].MD5 = Record{"content": v.Content}.MD5()
	}
	return nil
}

// importHistories writes the history of the changes that are not rejected. It rejects a change whose history the
// database does not accept.
func (s *Server) importHistories(ctx context.Context, changes []Change, rejections []error) error {
	const maxEmbeddedWrites = 32 // lets Raft and the embedded database group their commits
	var all persistence.ImportHistories
	var indexes []int
	for i := range changes {
		if c := &changes[i]; rejections[i] == nil && len(c.History) > 0 {
			all, indexes = append(all, persistence.ImportHistory{ConfigKey: c.Key.configKey(), Rows: c.History}), append(indexes, i)
		}
	}
	g, running := errgroup.WithContext(ctx)
	g.SetLimit(maxEmbeddedWrites)
	if s.Store.DB.Shared() && len(all) > 1 {
		_, err := s.Store.Write(ctx, all)
		if err = service.Stored(err); err == nil || service.Is(err, service.Unavailable) {
			return err
		}
		g.SetLimit(1) // separate writes show which config has caused the error
	}
	for at, op := range all {
		g.Go(func() error {
			_, err := s.Store.Write(running, op)
			if errors.Is(err, persistence.ErrExists) {
				return nil
			}
			if err = service.Stored(err); service.Is(err, service.Unavailable) {
				return err
			}
			rejections[indexes[at]] = err
			return nil
		})
	}
	return g.Wait()
}
