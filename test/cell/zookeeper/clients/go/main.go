// A program that uses github.com/go-zookeeper/zk. clients_test.py says how it is driven.
package main

import (
	"bufio"
	"errors"
	"fmt"
	"log"
	"os"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-zookeeper/zk"
)

var open = zk.WorldACL(zk.PermAll)

func must[T any](value T, err error) T {
	if err != nil {
		log.Panic(err)
	}
	return value
}

func same(got, wanted any) {
	if !reflect.DeepEqual(got, wanted) {
		log.Panicf("got %v in place of %v", got, wanted)
	}
}

func errorOf[T any](_ T, err error) error { return err }

func connect(servers []string) *zk.Conn {
	c, _, err := zk.Connect(servers, 30*time.Second, zk.WithLogInfo(false))
	same(err, nil)
	return c
}

// again repeats a call for as long as it fails for want of a connection.
func again(call func() error) {
	err := call()
	for errors.Is(err, zk.ErrConnectionClosed) || errors.Is(err, zk.ErrNoServer) {
		err = call()
	}
	same(err, nil)
}

func nodes(a, b *zk.Conn) {
	same(errorOf(a.Create("/go", nil, 0, open)), zk.ErrNodeExists)
	same(must(a.Create("/go/n-", nil, zk.FlagSequence, open)), "/go/n-0000000000")
	same(must(a.CreateContainer("/go/box", nil, zk.FlagContainer, open)), "/go/box")
	same(must(a.Set("/go", []byte("two"), 0)).Version, int32(1))
	same(errorOf(a.Set("/go", nil, 0)), zk.ErrBadVersion)
	same(a.Delete("/go", -1), zk.ErrNotEmpty)
	same(must(b.Sync("/go")), "/go")
	data, stat, err := b.Get("/go")
	same([]any{string(data), stat.NumChildren, err}, []any{"two", int32(2), nil})

	_, _, children, err := b.ChildrenW("/go")
	same(err, nil)
	results := must(a.Multi(&zk.CheckVersionRequest{Path: "/go", Version: 1},
		&zk.CreateRequest{Path: "/go/m", Acl: open},
		&zk.SetDataRequest{Path: "/go/m", Data: []byte("x"), Version: 0},
		&zk.DeleteRequest{Path: "/go/box", Version: -1}))
	same([]any{results[1].String, results[2].Stat.Version}, []any{"/go/m", int32(1)})
	same((<-children).Type, zk.EventNodeChildrenChanged)
	same(errorOf(a.Multi(&zk.DeleteRequest{Path: "/go/m", Version: -1},
		&zk.CheckVersionRequest{Path: "/go/box", Version: -1})), zk.ErrNoNode)

	same(a.AddAuth("digest", []byte("anna:secret")), nil)
	must(a.SetACL("/go/m", zk.AuthACL(zk.PermAll), 0))
	rights, _, err := a.GetACL("/go/m")
	same([]any{rights, err}, []any{zk.DigestACL(zk.PermAll, "anna", "secret"), nil})
	_, _, err = b.Get("/go/m")
	same(err, zk.ErrNoAuth)
}

func locks(clients ...*zk.Conn) {
	var holders atomic.Int32
	var all sync.WaitGroup
	for _, c := range clients {
		all.Add(1)
		go func(lock *zk.Lock) {
			defer all.Done()
			for i := 0; i < 20; i++ {
				same(lock.Lock(), nil)
				same(holders.Add(1), int32(1))
				must(clients[0].Sync("/go"))
				holders.Add(-1)
				same(lock.Unlock(), nil)
			}
		}(zk.NewLock(c, "/go/lock", open))
	}
	all.Wait()
}

func words(servers []string) {
	same(zk.FLWRuok(servers[:1], 30*time.Second), []bool{true})
	stats, _ := zk.FLWSrvr(servers[:1], 30*time.Second)
	same(stats[0].Error, nil)
}

func main() {
	servers := strings.Split(os.Args[1], ",")
	a, b := connect(servers), connect(servers)
	must(a.Create("/go", []byte("one"), 0, open))
	nodes(a, b)
	locks(a, b, a, b)
	words(servers)

	same(zk.NewLock(a, "/go/lock", open).Lock(), nil)
	session := a.SessionID()
	for faults := bufio.NewScanner(os.Stdin); ; {
		_, _, written, err := a.GetW("/go")
		same(err, nil)
		fmt.Println("ready")
		if !faults.Scan() {
			break
		}
		// After a reconnection, the library restores watches from the last zxid, which it
		// reads without a lock. A concurrent reply could advance that zxid and lose the
		// event. Session a therefore sends no request until its watch has fired.
		again(func() error { return errorOf(b.Sync("/go")) })
		again(func() error { return errorOf(b.Set("/go", nil, -1)) })
		same((<-written).Type, zk.EventNodeDataChanged)
		again(func() error { return errorOf(a.Set("/go/m", nil, -1)) })
		names, _, err := b.Children("/go/lock")
		same([]any{len(names), a.SessionID(), err}, []any{1, session, nil})
	}
	go a.Close()
	same(zk.NewLock(b, "/go/lock", open).Lock(), nil)
	b.Close()
}
