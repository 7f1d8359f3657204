// Package tables declares the interface through which services hold their record tables.
package tables

import (
	"context"

	"github.com/pharos-registry/pharos/service/base/records"
)

// Table is the type to use for a field that holds a [records.Table]. The interface saves build
// time: Go compiles the methods of a generic type again in every package that can reach the type
// through fields or method signatures.
type Table[T any] interface {
	Len() int
	Read(k records.Key) records.Record[T]
	Get(key string) *T
	All() []*T
	Inherited(k records.Key) bool
	Records(yield func(records.Key, records.Record[T]) bool)
	History(ctx context.Context, k records.Key) ([]records.Record[T], error)
	Latest(ctx context.Context, ref records.Ref) (records.Record[T], error)
	Room(namespace string) error
	Reload(ctx context.Context) error

	Put(ctx context.Context, k records.Key, revision int64, author string, v *T) (int64, error)
	Change(ctx context.Context, ref records.Ref, edit func(old records.Record[T]) (*T, error)) (int64, error)
	Update(ctx context.Context, key string, edit func(old *T) (*T, error)) error
	Delete(ctx context.Context, ref records.Ref) error
	Remove(ctx context.Context, key string) error
}
