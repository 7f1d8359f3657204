package raftlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
)

// The first byte of a log entry is its format. Formats are never changed or removed, and a node
// stops if it has to apply an unknown one.
const (
	formatSingle byte = 1 // [1][kind][data]
	formatPacked byte = 2 // [2] then for each command [kind][length][data]
	formatLarge  byte = 3 // [3][length]: an on-disk stub for data in the blobStore
)

var errMalformedEntry = errors.New("malformed Raft log entry")

// entryItem is one command within a log entry.
type entryItem struct {
	kind Kind
	data []byte
}

// encodeEntry packs commands into one log entry.
func encodeEntry(items []entryItem) []byte {
	if len(items) == 1 {
		b := make([]byte, 0, 2+len(items[0].data))
		b = append(b, formatSingle, byte(items[0].kind))
		return append(b, items[0].data...)
	}
	size := 1
	for _, it := range items {
		size += 1 + binary.MaxVarintLen32 + len(it.data)
	}
	b := append(make([]byte, 0, size), formatPacked)
	for _, it := range items {
		b = append(b, byte(it.kind))
		b = binary.AppendUvarint(b, uint64(len(it.data)))
		b = append(b, it.data...)
	}
	return b
}

// decodeEntry unpacks the commands in a log entry. The items' data aliases b.
func decodeEntry(b []byte) ([]entryItem, error) {
	if len(b) == 0 {
		return nil, errMalformedEntry
	}
	switch b[0] {
	case formatSingle:
		if len(b) < 2 {
			return nil, errMalformedEntry
		}
		return []entryItem{{Kind(b[1]), b[2:]}}, nil
	case formatPacked:
		return decodePacked(b[1:])
	default:
		return nil, fmt.Errorf("%w: unknown format %d", errMalformedEntry, b[0])
	}
}

func decodePacked(b []byte) ([]entryItem, error) {
	var out []entryItem
	for len(b) > 0 {
		k := Kind(b[0])
		data, rest, err := cutLengthPrefixed(b[1:])
		if err != nil {
			return nil, err
		}
		out, b = append(out, entryItem{k, data}), rest
	}
	if len(out) == 0 {
		return nil, errMalformedEntry
	}
	return out, nil
}

// cutLengthPrefixed splits a varint-length-prefixed field off the front of b.
func cutLengthPrefixed(b []byte) (data, rest []byte, err error) {
	size, n := binary.Uvarint(b)
	if n <= 0 || size > uint64(len(b)-n) { //nolint:gosec // n is at most len(b)
		return nil, nil, errMalformedEntry
	}
	end := n + int(size) //nolint:gosec // size is at most len(b)
	return b[n:end:end], b[end:], nil
}

// encodeResults encodes the response to a forwarded entry: [index:8], then [code:2][length][body]
// for each command.
func encodeResults(index uint64, results []Answer) []byte {
	b := binary.BigEndian.AppendUint64(nil, index)
	for _, a := range results {
		b = binary.BigEndian.AppendUint16(b, a.Code)
		b = binary.AppendUvarint(b, uint64(len(a.Body)))
		b = append(b, a.Body...)
	}
	return b
}

// decodeResults decodes the response to a forwarded entry: its log index, and one result for each
// command.
func decodeResults(b []byte) (index uint64, results []Answer, err error) {
	if len(b) < 8 {
		return 0, nil, errMalformedEntry
	}
	index, b = binary.BigEndian.Uint64(b), b[8:]
	for len(b) > 0 {
		if len(b) < 2 {
			return 0, nil, errMalformedEntry
		}
		code := binary.BigEndian.Uint16(b)
		body, rest, err := cutLengthPrefixed(b[2:])
		if err != nil {
			return 0, nil, err
		}
		results, b = append(results, Answer{Code: code, Body: body}), rest
	}
	return index, results, nil
}

func sortedKinds(m map[Kind]Applier) []Kind { return slices.Sorted(maps.Keys(m)) }
