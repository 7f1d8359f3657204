package persistence

import "github.com/pharos-registry/pharos/persistence/internal/smalltable"

// AccountBatch creates users and changes permissions in one transaction, so that the nodes update their
// accounts only once. If one of its rows is rejected, the batch has no effect.
type AccountBatch struct {
	Revocations []RevokeTokens
	Users       []CreateUser
	Grants      []AddPermission
	Removals    []RemovePermission
	Roles       []AddRole
}

// Add appends an op of a type that the batch has a field for. It panics for any other op.
func (b *AccountBatch) Add(op Op) {
	switch op := op.(type) {
	case RevokeTokens:
		b.Revocations = append(b.Revocations, op)
	case CreateUser:
		b.Users = append(b.Users, op)
	case AddPermission:
		b.Grants = append(b.Grants, op)
	case RemovePermission:
		b.Removals = append(b.Removals, op)
	default:
		b.Roles = append(b.Roles, op.(AddRole))
	}
}

// Ops returns single ops with the same effect. They grant before they remove.
func (b AccountBatch) Ops() []Op {
	return appendOps(appendOps(appendOps(appendOps(appendOps(nil, b.Revocations), b.Users), b.Grants), b.Removals), b.Roles)
}

func appendOps[T Op](all []Op, more []T) []Op {
	for _, op := range more {
		all = append(all, op)
	}
	return all
}

func (AccountBatch) code() opCode { return opAccountBatch }

func (b AccountBatch) requiredTable(*layout) string {
	if len(b.Revocations) == 0 {
		return ""
	}
	return smalltable.Revocations
}

// run removes permissions first, because MySQL rejects a grant that differs from a stored one only in case.
func (b AccountBatch) run(tx *txn) (Result, error) {
	ops := appendOps(nil, b.Removals)
	b.Removals = nil
	for _, op := range append(ops, b.Ops()...) {
		if _, err := op.run(tx); err != nil {
			return Result{}, err
		}
	}
	return Result{N: 1}, nil
}
