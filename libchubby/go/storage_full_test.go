package chubby_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	chubby "chubby.invalid/chubby.git/libchubby/go"
	"chubby.invalid/chubby.git/libchubby/go/internal/pb"
)

func TestStorageFullIsFinal(t *testing.T) {
	ctx, cell, _, _ := start(t)
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	lock := func(c *chubby.Client) error { return failure(c.Lock(ctx, path, ephemeral)) }
	shards := func(c *chubby.Client) error { return c.Shards(ctx, "/ls/local/group", 1, nil) }
	for word, call := range map[string]func(*chubby.Client) error{
		"create_session": lock,
		path:             lock,
		"multi":          func(c *chubby.Client) error { return failure(c.Write(ctx, path, nil)) },
		"/leader":        func(c *chubby.Client) error { return c.Lead(ctx, "/ls/local/e", "me", nil) },
		"/members/":      shards,
		"/shard-0":       shards,
	} {
		t.Run(word, func(t *testing.T) {
			var refused atomic.Bool // A retry would succeed.
			r := &relay{onRequest: func(request *pb.ClientEnvelope) *pb.Error {
				if strings.Contains(request.String(), word) && !refused.Swap(true) {
					return &pb.Error{Code: pb.Code_STORAGE_FULL, Message: "delete something"}
				}
				return nil
			}}
			c := r.client(t, cell)
			err := call(c)
			is(t, err, chubby.ErrStorageFull)
			is(t, err, chubby.ErrLimit)
			equal(t, strings.Contains(err.Error(), "delete something"), true)
			is(t, must(c.Lock(ctx, key)).Unlock(ctx), nil)
		})
	}
}

func TestDirectoryQuota(t *testing.T) {
	ctx, cell, a, _ := start(t)
	must(a.Write(ctx, path, nil))
	is(t, tool(cell, "quota", "--nodes", "1", "/ls/local/a/b").Run(), nil)
	is(t, failure(a.Write(ctx, path+"2", nil)), chubby.ErrStorageFull)
	is(t, must(a.Lock(ctx, path, ephemeral)).Unlock(ctx), nil)
	is(t, a.Delete(ctx, path), nil)
	must(a.Write(ctx, path+"2", nil))
}
