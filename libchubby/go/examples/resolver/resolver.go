// Package resolver is an example that lets a gRPC client find its servers in chubby. Copy it into
// your program, and dial the directory in which the servers call [chubby.Client.Register]:
//
//	conn, err := grpc.NewClient("chubby:///ls/local/web",
//		grpc.WithResolvers(resolver.Builder{Client: client}),
//		grpc.WithDefaultServiceConfig(`{"loadBalancingPolicy": "round_robin"}`),
//		grpc.WithTransportCredentials(credentials))
//
// With TLS, each server needs a certificate for the host that it registers.
package resolver

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"time"

	chubby "chubby.invalid/chubby.git/libchubby/go"
	"google.golang.org/grpc/resolver"
)

// A Builder resolves targets of the form chubby:///ls/CELL/DIRECTORY.
type Builder struct {
	Client *chubby.Client

	// KeepVanished limits how long members stay in use after most of them have vanished together.
	// The default is 5 minutes. With a negative value, the list is always exact.
	KeepVanished time.Duration
}

// Scheme implements [resolver.Builder].
func (Builder) Scheme() string { return "chubby" }

// Build implements [resolver.Builder].
func (b Builder) Build(target resolver.Target, conn resolver.ClientConn,
	_ resolver.BuildOptions) (resolver.Resolver, error) {
	ctx, cancel := context.WithCancel(context.Background())
	lists := make(chan []chubby.Member)
	go b.follow(ctx, target.URL.Path, conn, lists)
	go b.publish(target.URL.Path, conn, lists)
	return watch(cancel), nil
}

func (b Builder) follow(ctx context.Context, path string, conn resolver.ClientConn,
	lists chan<- []chubby.Member) {
	defer close(lists)
	// Only the first list can fail, for example if the cell is down when the program starts.
	for ; ctx.Err() == nil; time.Sleep(time.Second) {
		for members, err := range b.Client.WatchMembers(ctx, path) {
			if ctx.Err() != nil || errors.Is(err, chubby.ErrClosed) {
				return
			} else if err != nil {
				conn.ReportError(err)
				break
			}
			lists <- members
		}
	}
}

func (b Builder) publish(path string, conn resolver.ClientConn, lists <-chan []chubby.Member) {
	k := keeper{path: path, limit: cmp.Or(b.KeepVanished, 5*time.Minute)}
	for members, open := <-lists; open; {
		var state resolver.State
		for _, member := range k.update(members, time.Now()) {
			state.Addresses = append(state.Addresses,
				resolver.Address{Addr: member.Value, ServerName: member.Value})
		}
		_ = conn.UpdateState(state) // gRPC refuses an empty list, and then fails its calls.
		var expired <-chan time.Time
		if k.peak > 0 {
			expired = time.After(time.Until(k.until))
		}
		select {
		case members, open = <-lists:
		case <-expired:
		}
	}
}

// Members that lose the cell at the same moment vanish within this time, which exceeds a lease.
const window = 15 * time.Second

// A keeper applies the rule of "chubby members --keep-vanished". When most members vanish together,
// they have probably only lost the cell. gRPC skips those to which it cannot connect.
type keeper struct {
	path     string
	limit    time.Duration
	exact    []chubby.Member
	sizes    map[int]time.Time           // when the exact list last had each size
	lastSeen map[chubby.Member]time.Time // of vanished members
	peak     int                         // the size that ends the keeping; 0 if none is kept
	until    time.Time
}

// update takes the exact list, and returns the members to use.
func (k *keeper) update(members []chubby.Member, now time.Time) []chubby.Member {
	if k.peak > 0 && (len(members) >= k.peak || !now.Before(k.until)) {
		slog.Info("chubby: no longer keeping vanished members", "path", k.path)
		k.peak, k.sizes = 0, nil
	}
	if k.sizes == nil {
		k.sizes, k.lastSeen = map[int]time.Time{}, map[chubby.Member]time.Time{}
	}
	k.sizes[len(k.exact)] = now
	for _, member := range k.exact {
		k.lastSeen[member] = now
	}
	k.exact = members
	names, values := map[string]bool{}, map[string]bool{}
	for _, member := range members {
		names[member.Name], values[member.Value] = true, true
	}
	maps.DeleteFunc(k.sizes, func(_ int, at time.Time) bool { return now.Sub(at) > window })
	maps.DeleteFunc(k.lastSeen, func(member chubby.Member, at time.Time) bool {
		return names[member.Name] || values[member.Value] || k.peak == 0 && now.Sub(at) > window
	})
	if k.peak == 0 {
		peak := slices.Max(slices.Collect(maps.Keys(k.sizes)))
		if 2*len(members) >= peak || k.limit < 0 {
			return members
		}
		k.peak, k.until = peak, now.Add(k.limit)
		slog.Warn("chubby: most members have vanished; keeping them", "path", k.path,
			"left", len(members), "of", peak, "limit", k.limit)
	}
	return slices.AppendSeq(slices.Clone(members), maps.Keys(k.lastSeen))
}

type watch context.CancelFunc

func (watch) ResolveNow(resolver.ResolveNowOptions) {} // The cell reports every change.
func (w watch) Close()                              { w() }
