package textutil

import (
	"strconv"
	"testing"
)

func TestMemoKeySeparatesItsTexts(t *testing.T) {
	if NewMemoKey("ab", "c") == NewMemoKey("a", "bc") {
		t.Error("different lists have one key")
	}
}

func TestMemoForgetsOldAndLargeResults(t *testing.T) {
	var m Memo[int]
	for i := range 5 {
		m.Put(NewMemoKey(strconv.Itoa(i)), i, memoGenerationBytes/3)
	}
	m.Put(NewMemoKey("5"), 5, memoGenerationBytes)
	for i, want := range []bool{false, false, true, true, true, false} {
		if v, ok := m.Get(NewMemoKey(strconv.Itoa(i))); ok != want || (ok && v != i) {
			t.Errorf("result %d: %d, %t", i, v, ok)
		}
	}
}
