package resolver_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"maps"
	"net"
	"net/http/httptest"
	"testing"
	"time"

	chubby "chubby.invalid/chubby.git/libchubby/go"
	"chubby.invalid/chubby.git/libchubby/go/chubbytest"
	"chubby.invalid/chubby.git/libchubby/go/examples/resolver"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/peer"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func serve(t *testing.T, client *chubby.Client,
	certificate *tls.Certificate) (string, *chubby.Registration) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	server := grpc.NewServer(grpc.Creds(credentials.NewServerTLSFromCert(certificate)))
	grpc_health_v1.RegisterHealthServer(server, health.NewServer())
	go server.Serve(listener)
	t.Cleanup(server.Stop)
	address := listener.Addr().String()
	registration, err := client.Register(t.Context(), "/ls/local/web", chubby.Member{Value: address})
	check(t, err)
	return address, registration
}

func TestCallsFollowTheMembers(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	cell := chubbytest.Start(t, chubbytest.Options{})
	cell.Config.ConnectTimeout = time.Minute
	servers := cell.Client(t)
	sample, roots := httptest.NewTLSServer(nil), x509.NewCertPool()
	sample.Close() // Only its certificate for 127.0.0.1 is needed.
	roots.AddCert(sample.Certificate())
	conn, err := grpc.NewClient("chubby:///ls/local/web",
		grpc.WithResolvers(resolver.Builder{Client: cell.Client(t)}),
		grpc.WithDefaultServiceConfig(`{"loadBalancingPolicy": "round_robin"}`),
		grpc.WithTransportCredentials(credentials.NewClientTLSFromCert(roots, "")))
	check(t, err)
	defer conn.Close()
	awaitServers := func(want map[string]bool) {
		for seen := map[string]bool{}; !maps.Equal(seen, want); {
			clear(seen)
			for range 10 {
				var from peer.Peer
				_, err := grpc_health_v1.NewHealthClient(conn).Check(ctx,
					&grpc_health_v1.HealthCheckRequest{}, grpc.Peer(&from), grpc.WaitForReady(true))
				check(t, err)
				seen[from.Addr.String()] = true
			}
		}
	}
	first, registration := serve(t, servers, &sample.TLS.Certificates[0])
	awaitServers(map[string]bool{first: true})
	second, _ := serve(t, servers, &sample.TLS.Certificates[0])
	awaitServers(map[string]bool{first: true, second: true})
	check(t, registration.Close(ctx))
	awaitServers(map[string]bool{second: true})
}
