package persistence

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"
)

// Op is a single write. Ops are deterministic: the proposing node fills in timestamps, IDs and
// digests, so every replica writes the same rows.
type Op interface {
	code() opCode
	// run applies the change in tx. A Refusal rejects the op, which then has no effect. Any other
	// error is a database failure.
	run(tx *txn) (Result, error)
}

// Result is the outcome of a successful op.
type Result struct {
	ID      int64       // ID of the affected row, if it has one
	N       int64       // number of affected rows, if the op documents it
	Created bool        // the op created the row
	Time    time.Time   // the op's time, at the precision that the database stores
	Keys    []ConfigKey // affected configs, if the op does not name them

	// NoHistory is set by PublishGray and RemoveGray if the tables predate Nacos 2.5, whose config
	// history is the first to record canary versions.
	NoHistory bool `json:"-"`

	// The following fields are set by PublishConfig to the values that the config has after the
	// write. They are for local observers and are not sent between nodes.
	AppName string  `json:"-"`
	Tags    *string `json:"-"` // comma-separated; nil if there are no tags
	Type    *string `json:"-"`
	Desc    *string `json:"-"`

	Row       *ConfigInfo `json:"-"` // the row that PublishConfig wrote to an external database
	HistoryID int64       `json:"-"` // the last history row that the op added to an external database, if known

	ReplacedMD5 string `json:"-"` // the MD5 of the main version that PublishConfig or RemoveConfig copied to the history

	Edits []Edit `json:"-"` // the whole effect of an op on the accounts or namespaces of an external database, if known

	Batch []*Result `json:"-"` // the result of each op of a ConfigBatch; nil for an op that it left out
}

// normalizeTags returns a request's tags as a query would return them after they are stored.
func normalizeTags(tags *string) *string {
	items := splitTags(tags)
	if len(items) == 0 {
		return nil
	}
	s := strings.Join(items, ",")
	return &s
}

// Refusal is the error of a rejected op, which leaves the database unchanged. The numeric values
// are sent between nodes and must never change.
type Refusal uint8 //nolint:errname // a released name

// Reasons for rejecting an op.
const (
	// ErrConflict means that a precondition, such as a compare-and-swap, failed.
	ErrConflict Refusal = 1
	// ErrNotFound means that the row does not exist.
	ErrNotFound Refusal = 2
	// ErrExists means that the row already exists.
	ErrExists Refusal = 3
	// ErrValue means that a value is too long for its column or has unsupported characters.
	ErrValue Refusal = 4
	// ErrUnsupported means that the database lacks a table or column that the op requires.
	ErrUnsupported Refusal = 5
	// ErrTooMany means that the op would exceed its limit on rows.
	ErrTooMany Refusal = 6
)

// Error implements error.
func (r Refusal) Error() string {
	switch r {
	case ErrConflict:
		return "precondition failed"
	case ErrNotFound:
		return "not found"
	case ErrExists:
		return "already exists"
	case ErrValue:
		return "a value is too long or invalid for its column"
	case ErrUnsupported:
		return "the database schema lacks a required table or column"
	case ErrTooMany:
		return "limit exceeded"
	default:
		return fmt.Sprintf("write rejected (code %d)", uint8(r))
	}
}

// LogVersion tells other nodes which ops this build supports. It increases with each release that
// adds an op, or records that older nodes must not ignore. A new op may be proposed only when all
// members support it, because a node must stop if it finds an unknown op in the Raft log.
const LogVersion = 10

// minLogVersions maps each op added after version 1 to the LogVersion that introduced it. To add an
// op, update decoders, this table and LogVersion together.
var minLogVersions = map[opCode]int{ //nolint:gochecknoglobals // a table
	opPublishConfigKeep:     2,
	opRemoveConfigAndGrays:  2,
	opRemoveConfigsAndGrays: 2,
	opPublishGrayIf:         2,
	opRemoveGrayIf:          2,
	opPutZone:               3,
	opAcquireLock:           4,
	opRenewLock:             4,
	opReleaseLock:           4,
	opPurgeLocks:            4,
	opPutDocument:           4,
	opImportHistory:         5,
	opCorrectDigests:        7,
	opShortenLock:           7,
	opFollowCopy:            8,
	opCreateDisabledUser:    9,
	opUpdateUser:            9,
	opAccountBatch:          10,
	opPublishUnmodified:     10,
	opRemoveUnmodified:      10,
}

// Since returns the minimum LogVersion that supports op.
func Since(op Op) int { return minLogVersion(op.code()) }

func minLogVersion(c opCode) int {
	if v, ok := minLogVersions[c]; ok {
		return v
	}
	return 1
}

// codeOf returns the code of a marshaled op, and an error if this build does not know it.
func codeOf(b []byte) (opCode, error) {
	if len(b) < 2 {
		return 0, errors.New("truncated op")
	}
	c := opCode(b[0])<<8 | opCode(b[1])
	if decoders[c] == nil {
		return 0, fmt.Errorf("unknown op code %d", c)
	}
	return c, nil
}

type opCode uint16

// decoders lists all ops that can appear in the Raft log. Codes must never change. Each feature has
// its own range: naming from 100, configs from 200, namespaces from 300, auth from 400, DNS from
// 500, locks from 600 and documents from 700.
var decoders = map[opCode]func([]byte) (Op, error){ //nolint:gochecknoglobals // a table
	opPutService:     decode[PutService],
	opRemoveService:  decode[RemoveService],
	opPutCluster:     decode[PutCluster],
	opPutInstance:    decode[PutInstance],
	opRemoveInstance: decode[RemoveInstance],
	opSetHealth:      decode[SetHealth],
	opPutOverlays:    decode[PutOverlays],
	opRemoveOverlays: decode[RemoveOverlays],
	opSetSwitch:      decode[SetSwitch],

	opPublishConfig:         decode[PublishConfig],
	opRemoveConfig:          decode[RemoveConfig],
	opRemoveConfigs:         decode[RemoveConfigs],
	opUpdateMetadata:        decode[UpdateMetadata],
	opPublishConfigKeep:     decode[PublishConfig],
	opRemoveConfigAndGrays:  decode[RemoveConfig],
	opRemoveConfigsAndGrays: decode[RemoveConfigs],
	opPublishUnmodified:     decode[PublishConfig],
	opRemoveUnmodified:      decode[RemoveConfig],
	opPublishGray:           decode[PublishGray],
	opRemoveGray:            decode[RemoveGray],
	opPublishGrayIf:         decode[PublishGray],
	opRemoveGrayIf:          decode[RemoveGray],
	opPurgeHistory:          decode[PurgeHistory],
	opImportHistory:         decode[ImportHistory],
	opEnsureCapacity:        decode[EnsureCapacity],
	opUpdateCapacity:        decode[UpdateCapacity],
	opCorrectUsage:          decode[CorrectUsage],
	opInitCapacity:          decode[InitCapacity],
	opMergeAggregate:        decode[MergeAggregate],
	opCorrectDigests:        decode[CorrectDigests],

	opCreateTenant: decode[CreateTenant],
	opUpdateTenant: decode[UpdateTenant],
	opRemoveTenant: decode[RemoveTenant],
	opPutPolicy:    decode[PutPolicy],

	opCreateUser:         decode[CreateUser],
	opUpdatePassword:     decode[UpdatePassword],
	opCreateDisabledUser: decode[CreateUser],
	opUpdateUser:         decode[UpdatePassword],
	opRemoveUser:         decode[RemoveUser],
	opAddRole:            decode[AddRole],
	opRemoveRole:         decode[RemoveRole],
	opAddPermission:      decode[AddPermission],
	opRemovePermission:   decode[RemovePermission],
	opRevokeTokens:       decode[RevokeTokens],
	opAccountBatch:       decode[AccountBatch],
	opEndSession:         decode[EndSession],
	opPutPreference:      decode[PutPreference],

	opPutZone: decode[PutZone],

	opAcquireLock: decode[AcquireLock],
	opRenewLock:   decode[RenewLock],
	opReleaseLock: decode[ReleaseLock],
	opPurgeLocks:  decode[PurgeLocks],
	opShortenLock: decode[ShortenLock],

	opPutDocument: decode[PutDocument],
	opFollowCopy:  decode[FollowCopy],
}

func decode[T Op](b []byte) (Op, error) {
	var o T
	err := json.Unmarshal(b, &o)
	return o, err
}

// Marshal encodes op as [code:2][json].
func Marshal(op Op) ([]byte, error) {
	b, err := json.Marshal(op)
	if err != nil {
		return nil, err
	}
	c := op.code()
	return append([]byte{byte(c >> 8), byte(c)}, b...), nil //nolint:gosec // splits a uint16 into bytes
}

// Unmarshal decodes an op that Marshal encoded.
func Unmarshal(b []byte) (Op, error) {
	c, err := codeOf(b)
	if err != nil {
		return nil, err
	}
	return decoders[c](b[2:])
}
