package transfer

import (
	"context"
	"strconv"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/config"
)

func isPortable(t records.Any) bool { return t.Kind().Portable && !t.Kind().OwnCluster }

// portableTable returns the table of a record kind that can be replicated, or nil.
func (s *Server) portableTable(kind string) records.Any {
	if t := s.Records.Find(kind); t != nil && isPortable(t) {
		return t
	}
	return nil
}

func (k Key) recordKey() records.Key {
	return records.Key{Namespace: service.NamespaceID(k.Namespace), Group: k.Group, Name: k.Name}
}

func (s *Server) ensureRecordsCurrent(ctx context.Context) error {
	return s.Embedded.Current(ctx)
}

// ListRecords lists the records that can be replicated, such as catalog entries and
// intentions. They have a separate listing because most links do not replicate them.
// Listing.Entries is omitted if the checksum equals knownChecksum.
func (s *Server) ListRecords(ctx context.Context, knownChecksum string) (l Listing, err error) {
	if err := s.ensureRecordsCurrent(ctx); err != nil {
		return l, err
	}
	for _, t := range s.Records.Tables() {
		if !isPortable(t) {
			continue
		}
		for k, revision := range t.Keys {
			l.Entries = append(l.Entries, Entry{Key{Governing, config.Namespace(k.Namespace), k.Group, k.Name, t.Kind().Name}, strconv.FormatInt(revision, 10)})
		}
	}
	l.setChecksum(knownChecksum)
	return l, nil
}

func recordOf(text records.Text) Record {
	if text.Value == nil {
		return nil
	}
	return Record{"content": string(*text.Value)}
}

func (s *Server) getRecord(ctx context.Context, k Key) (Record, error) {
	err := s.ensureRecordsCurrent(ctx)
	return recordOf(s.portableTable(k.Part).Read(k.recordKey())), err
}

// putRecord writes a record with compare-and-set. An intention is written without its generated
// rules, which are replicated as configs.
func (s *Server) putRecord(ctx context.Context, c Change, author string) error {
	if err := s.ensureRecordsCurrent(ctx); err != nil {
		return err
	}
	t := s.portableTable(c.Key.Part)
	old := t.Read(c.Key.recordKey())
	if recordOf(old).MD5() != c.Expect {
		return &config.OvertakenError{}
	}
	_, err := t.Write(ctx, records.Ref{Key: c.Key.recordKey(), Revision: &old.Revision, Author: author}, []byte(c.Record["content"]))
	return err
}
