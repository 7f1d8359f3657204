package main

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestOpenLoopCountsStallInLatency(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		asked := 0
		stallsOnce := func() error {
			asked++
			if asked == 3 {
				time.Sleep(350 * time.Millisecond)
			}
			return nil
		}
		took, err := openLoop(t.Context(), []requestFunc{stallsOnce}, 10, time.Second)
		if want := []float64{0, 0, 350, 250, 150, 50, 0, 0, 0, 0}; err != nil || !slices.Equal(took, want) {
			t.Errorf("got %v, %v; want %v", took, err, want)
		}
	})
}

func TestClosedLoopStopsOnError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sound := func() error { time.Sleep(time.Millisecond); return nil }
		n, err := closedLoop(t.Context(), []requestFunc{sound, func() error { return errRejected }}, time.Second)
		if !errors.Is(err, errRejected) || n > 1 {
			t.Errorf("got %v after %d requests; want the refusal at once", err, n)
		}
	})
}
