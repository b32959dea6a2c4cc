package chubby_test

import (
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
