// Package resolver is an example that lets a gRPC client find its servers in chubby. Copy it into
// your program, and dial the directory in which the servers call [chubby.Client.Register]:
//
//	conn, err := grpc.NewClient("chubby:///ls/local/web",
//		grpc.WithResolvers(resolver.Builder{Client: client}),
//		grpc.WithDefaultServiceConfig(`{"loadBalancingPolicy": "round_robin"}`),
//		grpc.WithTransportCredentials(credentials))
package resolver

import (
	"context"
	"errors"
	"time"

	chubby "chubby.invalid/chubby.git/libchubby/go"
	"google.golang.org/grpc/resolver"
)

// A Builder resolves targets of the form chubby:///ls/CELL/DIRECTORY.
type Builder struct{ Client *chubby.Client }

// Scheme implements [resolver.Builder].
func (Builder) Scheme() string { return "chubby" }

// Build implements [resolver.Builder].
func (b Builder) Build(target resolver.Target, conn resolver.ClientConn,
	_ resolver.BuildOptions) (resolver.Resolver, error) {
	ctx, cancel := context.WithCancel(context.Background())
	go b.follow(ctx, target.URL.Path, conn)
	return watch(cancel), nil
}

func (b Builder) follow(ctx context.Context, path string, conn resolver.ClientConn) {
	// Only the first list can fail, for example if the cell is down when the program starts.
	for ; ctx.Err() == nil; time.Sleep(time.Second) {
		for members, err := range b.Client.WatchMembers(ctx, path) {
			if ctx.Err() != nil || errors.Is(err, chubby.ErrClosed) {
				return
			} else if err != nil {
				conn.ReportError(err)
				break
			}
			var state resolver.State
			for _, member := range members {
				state.Addresses = append(state.Addresses, resolver.Address{Addr: member.Value})
			}
			_ = conn.UpdateState(state) // gRPC refuses an empty list, and then fails its calls.
		}
	}
}

type watch context.CancelFunc

func (watch) ResolveNow(resolver.ResolveNowOptions) {} // The cell reports every change.
func (w watch) Close()                              { w() }
