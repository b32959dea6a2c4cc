package chubby_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	chubby "chubby.invalid/chubby.git/libchubby/go"
	"chubby.invalid/chubby.git/libchubby/go/internal/pb"
)

// The conformance suite tests the behavior that all libraries share.
func TestClaims(t *testing.T) {
	ctx, cell, a, b := start(t)
	is(t, failure(a.Claim(ctx, path, time.Hour, chubby.ClaimID(""))), chubby.ErrInvalid)
	is(t, failure(a.Claim(ctx, path, time.Hour, chubby.RefuseDeadlock())), chubby.ErrInvalid)
	is(t, failure(a.Lock(ctx, path, chubby.ClaimID("run"))), chubby.ErrInvalid)

	claim := must(a.Claim(ctx, path, time.Hour))
	equal(t, claim.FenceName(), "/ls/berlin/a/b/job")
	equal(t, strings.Contains(fmt.Sprintf("%+v", claim), claim.ID()), false)

	// Close takes a waiter out of the queue, and leaves a granted claim alone.
	result := make(chan error)
	go func() { result <- failure(a.Claim(ctx, path, time.Hour, chubby.Owner("closing"))) }()
	awaitWaiter(t, cell, "closing")
	is(t, a.Close(), nil)
	is(t, <-result, chubby.ErrClosed)
	equal(t, must(b.Release(ctx, path, claim.ID())), true)
	lock := must(b.TryLock(ctx, path))

	// A wait continues after its node is deleted.
	go func() { result <- failure(b.Claim(ctx, path, time.Hour, chubby.Owner("patient"))) }()
	awaitWaiter(t, cell, "patient")
	is(t, b.Delete(ctx, lock.Path()), nil)
	is(t, <-result, nil)

	old := &relay{onRequest: func(request *pb.ClientEnvelope) *pb.Error {
		if request.GetClaim() == nil {
			return nil
		}
		return &pb.Error{Code: pb.Code_UNIMPLEMENTED}
	}}
	err := failure(old.client(t, cell).Claim(ctx, path, time.Hour))
	is(t, err, chubby.ErrUnsupported)
	equal(t, strings.Contains(err.Error(), "chubby upgrade finish"), true)
}

// A grant that arrives after its caller has gone is given back only if nobody else relies on it.
func TestLateClaimIsUndoneOnlyIfUnused(t *testing.T) {
	ctx, cell, _, other := start(t)
	for _, wait := range []time.Duration{0, time.Hour} {
		for _, use := range []string{"before", "meanwhile", "never"} {
			t.Run(fmt.Sprint(use, "-", wait), func(t *testing.T) {
				node, id := fmt.Sprint(key, "-", use, "-", wait), chubby.ClaimID("run")
				r, withheld := withholdingFirst((*pb.ClientEnvelope).GetClaim)
				c := r.client(t, cell)
				var claim *chubby.Claim
				if use == "before" {
					claim = must(other.Claim(ctx, node, time.Hour, id))
				}
				must(c.Release(ctx, node, "unknown")) // The client gets a current stamp.
				claiming, giveUp := context.WithCancel(ctx)
				defer giveUp()
				claimed := async(func() error {
					return failure(c.TryClaimFor(claiming, node, time.Hour, wait, id))
				})
				late := r.deliver(<-withheld)
				equal(t, late.GetClaim().GetGrant() != nil, true)
				giveUp()
				is(t, <-claimed, context.Canceled)
				if use == "meanwhile" {
					claim = must(other.Claim(ctx, node, time.Hour, id))
				}
				r.answer(late)
				if claim == nil {
					isFree := func() bool { return !must(other.Read(ctx, node)).Locked }
					eventually(t, "the release", isFree)
					return
				}
				// The client reacts in the background, and these round trips give it time for that.
				for range 5 {
					must(c.Write(ctx, path, nil))
				}
				is(t, failure(other.CheckSequencer(ctx, claim.Sequencer())), nil)
			})
		}
	}
}
