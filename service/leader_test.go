package service_test

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/service"
)

func TestLeaderLoopCancelsWorkOnLostLeadership(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var leads atomic.Bool
		var began, ended atomic.Int32
		elections := make(chan struct{})
		loop := service.LeaderLoop{Leads: leads.Load, Elected: func() <-chan struct{} { return elections }, Every: time.Hour, Log: slog.New(slog.DiscardHandler)}
		go func() { // exits when the test ends
			_ = loop.Run(t.Context(), func(ctx context.Context) error {
				began.Add(1)
				<-ctx.Done()
				ended.Add(1)
				return ctx.Err()
			})
		}()
		for _, x := range []struct {
			leads        bool
			began, ended int32
		}{{false, 0, 0}, {true, 1, 0}, {true, 1, 0}, {false, 1, 1}, {true, 2, 1}} {
			synctest.Wait()
			leads.Store(x.leads)
			elections <- struct{}{}
			synctest.Wait()
			if began.Load() != x.began || ended.Load() != x.ended {
				t.Errorf("began %d times and ended %d times, want %+v", began.Load(), ended.Load(), x)
			}
		}
	})
}

func TestElectionsDoNotPostponeLateWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		var rounds atomic.Int32
		everyOtherMinute := func() bool { return time.Since(began)/time.Minute%2 == 0 }
		loop := service.LeaderLoop{Leads: everyOtherMinute, Every: 10 * time.Minute, Late: true, Log: slog.New(slog.DiscardHandler)}
		go func() { // exits when the test ends
			_ = loop.Run(t.Context(), func(context.Context) error {
				rounds.Add(1)
				return nil
			})
		}()
		time.Sleep(9 * time.Minute)
		early := rounds.Load()
		time.Sleep(2 * time.Minute)
		if early != 0 || rounds.Load() != 1 {
			t.Errorf("%d rounds in the first 9 minutes and %d in 11, want 0 and 1", early, rounds.Load())
		}
	})
}
