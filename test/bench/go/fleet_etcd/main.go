// Fleet_etcd is the etcd counterpart of fleet_chubby.
//
//	fleet_etcd PATH
//
// It holds the mutex PATH in a session with a TTL of 12 seconds until it is killed. It prints "held",
// then "lapsed" when the client reports the session as done, and "expired" if the cluster confirms
// that the lease is gone. If it cannot acquire the mutex, it prints "failed MESSAGE".
//
// ETCDCTL_ENDPOINTS, ETCDCTL_CACERT, ETCDCTL_CERT and ETCDCTL_KEY have the same meaning as for etcdctl.
package main

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	etcd "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"
)

const ttlSeconds = 12

func check(err error) {
	if err != nil {
		fmt.Println("failed", err)
		os.Exit(1)
	}
}

func main() {
	if len(os.Args) != 2 {
		fmt.Println("failed usage: fleet_etcd PATH")
		os.Exit(64)
	}
	config, err := transport.TLSInfo{TrustedCAFile: os.Getenv("ETCDCTL_CACERT"),
		CertFile: os.Getenv("ETCDCTL_CERT"), KeyFile: os.Getenv("ETCDCTL_KEY")}.ClientConfig()
	check(err)
	client, err := etcd.New(etcd.Config{Endpoints: strings.Split(os.Getenv("ETCDCTL_ENDPOINTS"), ","),
		TLS: config, Logger: zap.NewNop()})
	check(err)
	session, err := concurrency.NewSession(client, concurrency.WithTTL(ttlSeconds))
	check(err)
	check(concurrency.NewMutex(session, os.Args[1]).Lock(context.Background()))
	fmt.Println("held")
	<-session.Done()
	fmt.Println("lapsed")
	for ; ; time.Sleep(ttlSeconds * time.Second) {
		if lease, err := client.TimeToLive(context.Background(), session.Lease()); err == nil &&
			lease.TTL < 0 {
			fmt.Println("expired")
			return
		}
	}
}
