//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	chubby "chubby.invalid/chubby.git/libchubby/go"
)

// latestClaim is the last claim that was granted with details.
var latestClaim atomic.Pointer[chubby.Claim]

// obeyClaim runs the commands claim, extend and release.
func obeyClaim(ctx context.Context, client *chubby.Client, words []string) {
	command, id, path, claimID := words[0], words[1], words[2], words[3]
	if command == "release" {
		if released, err := client.Release(ctx, path, claimID); err != nil {
			failed(id, err)
		} else {
			fmt.Println(id, "released", released)
		}
		return
	}
	ttl, number := must(time.ParseDuration(words[4]+"ms")), must(strconv.ParseInt(words[5], 10, 64))
	options := append(optionsOf(words), chubby.Owner("driver"))
	if claimID != "-" {
		options = append(options, chubby.ClaimID(claimID))
	}
	if slices.Contains(words[6:], "shared") {
		options = append(options, chubby.Shared())
	}
	var claim *chubby.Claim
	var err error
	switch {
	case command == "extend":
		claim, err = client.Extend(ctx, path, claimID, ttl, number)
	case number < 0:
		claim, err = client.Claim(ctx, path, ttl, options...)
	case number == 0:
		claim, err = client.TryClaim(ctx, path, ttl, options...)
	default:
		claim, err = client.TryClaimFor(ctx, path, ttl, time.Duration(number)*time.Millisecond,
			options...)
	}
	switch {
	case errors.Is(err, chubby.ErrBusy):
		fmt.Println(id, "busy")
	case errors.Is(err, chubby.ErrLockLost):
		fmt.Println(id, "lost")
	case err != nil:
		failed(id, err)
	case slices.Contains(words[6:], "details"):
		latestClaim.Store(claim)
		fmt.Println(id, "granted", claim.Token(), claim.ID(), claim.Remaining().Milliseconds(),
			claim.AlreadyHeld(), claim.FenceName(), claim.Sequencer())
	default:
		fmt.Println(id, "granted", claim.Token())
	}
}
