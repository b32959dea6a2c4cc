// Command traffic provides the servers and clients of the service discovery test.
//
//	traffic serve HTTP_ADDRESS GRPC_ADDRESS TLS_DIRECTORY
//	traffic http URL
//	traffic grpc PATH TLS_DIRECTORY
//
// A server starts slowly, and stops accepting at once on SIGTERM. A client sends requests without
// retries until it is killed, and prints "ok SERVER" or "failed ERROR" for each.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	chubby "chubby.invalid/chubby.git/libchubby/go"
	"chubby.invalid/chubby.git/libchubby/go/examples/resolver"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/peer"
)

const (
	startTime   = time.Second
	requestTime = 50 * time.Millisecond
	timeout     = 30 * time.Second
	callers     = 3
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func serve(httpAddress, grpcAddress, directory string) {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	time.Sleep(startTime)
	slow := func(ctx context.Context, request any, _ *grpc.UnaryServerInfo,
		handle grpc.UnaryHandler) (any, error) {
		time.Sleep(requestTime)
		return handle(ctx, request)
	}
	rpc := grpc.NewServer(grpc.UnaryInterceptor(slow), grpc.Creds(
		must(credentials.NewServerTLSFromFile(directory+"/tls.crt", directory+"/tls.key"))))
	grpc_health_v1.RegisterHealthServer(rpc, health.NewServer())
	go rpc.Serve(must(net.Listen("tcp", grpcAddress)))
	web := http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		time.Sleep(requestTime)
		fmt.Fprint(w, httpAddress)
	})}
	go web.Serve(must(net.Listen("tcp", httpAddress)))
	<-ctx.Done()
	must(0, web.Shutdown(context.Background()))
	rpc.GracefulStop()
}

func httpCaller(url string) func() (string, error) {
	client := http.Client{Timeout: timeout, Transport: &http.Transport{DisableKeepAlives: true}}
	return func() (string, error) {
		response, err := client.Post(url, "text/plain", nil)
		if err != nil {
			return "", err
		}
		defer response.Body.Close()
		if response.StatusCode != http.StatusOK {
			return "", fmt.Errorf("status %d", response.StatusCode)
		}
		body, err := io.ReadAll(response.Body)
		return string(body), err
	}
}

func grpcCaller(path, directory string) func() (string, error) {
	trusted := must(credentials.NewClientTLSFromFile(directory+"/ca.crt", ""))
	client := grpc_health_v1.NewHealthClient(must(grpc.NewClient("chubby://"+path,
		grpc.WithResolvers(resolver.Builder{Client: must(chubby.New(chubby.Config{}))}),
		grpc.WithDefaultServiceConfig(`{"loadBalancingPolicy": "round_robin"}`),
		grpc.WithTransportCredentials(trusted))))
	return func() (string, error) {
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		defer cancel()
		var server peer.Peer
		_, err := client.Check(ctx, &grpc_health_v1.HealthCheckRequest{}, grpc.Peer(&server))
		return fmt.Sprint(server.Addr), err
	}
}

func repeat(call func() (string, error)) {
	for range callers {
		go func() {
			for range time.Tick(requestTime) {
				if server, err := call(); err != nil {
					fmt.Println("failed", err)
				} else {
					fmt.Println("ok", server)
				}
			}
		}()
	}
	select {}
}

func main() {
	switch a := os.Args[1:]; {
	case len(a) == 4 && a[0] == "serve":
		serve(a[1], a[2], a[3])
	case len(a) == 2 && a[0] == "http":
		repeat(httpCaller(a[1]))
	case len(a) == 3 && a[0] == "grpc":
		repeat(grpcCaller(a[1], a[2]))
	default:
		log.Fatal("usage: traffic serve|http|grpc ARGUMENT...")
	}
}
