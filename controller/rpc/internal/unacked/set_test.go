package unacked

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
)

func TestSetMatchesListModel(t *testing.T) {
	var w Set
	var list []*Message
	remove := func(is func(*Message) bool) (m *Message) {
		if i := slices.IndexFunc(list, is); i >= 0 {
			m = list[i]
			list = slices.Delete(list, i, i+1)
		}
		return m
	}
	random := rand.New(rand.NewPCG(1, 2))
	for step := range 5000 {
		var got, want *Message
		if random.IntN(3) == 0 {
			m := &Message{ID: strconv.Itoa(step), Key: []any{nil, "a", "b"}[random.IntN(3)]}
			got, want = w.Add(m), remove(func(o *Message) bool { return m.Key != nil && o.Key == m.Key })
			list = append(list, m)
		} else {
			id := strconv.Itoa(step - 1) // may no longer be pending
			if i := random.IntN(len(list) + 1); i < len(list) {
				id = list[i].ID
			}
			got, want = w.Take(id), remove(func(o *Message) bool { return o.ID == id })
		}
		if all := slices.Collect(w.All); got != want || len(all) != len(list) || len(list) == 0 && w.idByKey != nil {
			t.Fatalf("step %d: %v of %d, want %v of %d", step, got, len(all), want, len(list))
		}
	}
}
