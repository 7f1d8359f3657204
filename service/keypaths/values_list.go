package keypaths

import (
	"slices"
	"strconv"
	"strings"
)

// alignItems matches the items of two versions of a list by id, name or resource, so that a new item
// does not appear to change all items after it. A new order is one change of the list itself. It
// leaves the lists as they are if the items have no such identity.
func alignItems(path string, a, b setting) (setting, setting) {
	for _, key := range identityKeys() {
		x, oldIDs := a.byIdentity(path, key)
		y, newIDs := b.byIdentity(path, key)
		if oldIDs == nil || newIDs == nil {
			continue
		}
		order := func(ids []string) leaf {
			ids = slices.DeleteFunc(ids, func(id string) bool { return x.leaves[id+"."+key].node == nil || y.leaves[id+"."+key].node == nil })
			return leaf{node: &node{tag: "order", value: strings.Join(ids, ", ")}, label: path + "[*]." + key}
		}
		x.leaves[""], y.leaves[""] = order(oldIDs), order(newIDs)
		return x, y
	}
	return a, b
}

// byIdentity returns the list at path with each index replaced by the item's value of key, and those
// values in order. It returns no values unless every item has a unique one.
func (s setting) byIdentity(path, key string) (out setting, ids []string) {
	for {
		l := s.leaves[path+"["+strconv.Itoa(len(ids))+"]."+key]
		if l.node == nil || l.secret || len(l.node.value) > maxPathBytes {
			break
		}
		ids = append(ids, strconv.Quote(l.node.value))
	}
	out.leaves = map[string]leaf{}
	for at, l := range s.leaves {
		digits, rest, _ := strings.Cut(strings.TrimPrefix(at[len(path):], "["), "]")
		i, err := strconv.Atoi(digits)
		if err != nil || i >= len(ids) || out.leaves[ids[i]+rest].node != nil {
			return s, nil
		}
		out.leaves[ids[i]+rest] = l
	}
	return out, ids
}
