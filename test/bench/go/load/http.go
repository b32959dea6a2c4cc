package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"

	chubby "chubby.invalid/chubby.git/libchubby/go"
)

const lifeSeconds = 3600

// A connection sends one HTTP/1.1 request at a time. Unlike http.Client it needs no goroutines,
// which leaves more of the shared processors to the servers.
type connection struct {
	net.Conn
	host    string
	replies *bufio.Reader
}

func dial(server string) connection {
	c := must(net.Dial("tcp", server))
	return connection{c, server, bufio.NewReader(c)}
}

// A reply has the fields of both APIs that the benchmark uses.
type reply struct {
	Token, ID, Key string
	Released       bool
}

func (c connection) call(method, target string, body []byte) (result reply) {
	must(fmt.Fprintf(c, "%s %s HTTP/1.1\r\nHost: %s\r\nContent-Length: %d\r\n\r\n%s",
		method, target, c.host, len(body), body))
	response := must(http.ReadResponse(c.replies, nil))
	defer response.Body.Close()
	text := must(io.ReadAll(response.Body))
	if response.StatusCode != http.StatusOK {
		log.Fatalf("%s %s: %s: %s", method, target, response.Status, text)
	}
	check(json.Unmarshal(text, &result))
	return result
}

type chubbyHTTP struct{ connection }

// The only option that the workloads pass is Ephemeral.
func (c chubbyHTTP) lockAndUnlock(name string, options ...chubby.Option) {
	claim := fmt.Sprintf("/v1/claims/ls/local/%s?id=run-%d", name, names.Add(1))
	put := fmt.Sprintf("%s&for=%ds&wait=60s&ephemeral=%t", claim, lifeSeconds, len(options) > 0)
	if c.call("PUT", put, nil).Token == "" || !c.call("DELETE", claim, nil).Released {
		log.Fatalf("%s was not held", name)
	}
}

// All locks of a connection share one lease, so etcd also needs only two requests per cycle.
type etcdHTTP struct {
	connection
	lease string
}

func newEtcdHTTP(c connection) etcdHTTP {
	grant := fmt.Appendf(nil, `{"TTL":%d}`, lifeSeconds)
	return etcdHTTP{c, c.call("POST", "/v3/lease/grant", grant).ID}
}

func (c etcdHTTP) lockAndUnlock(name string, _ ...chubby.Option) {
	lock := fmt.Appendf(nil, `{"name":%s,"lease":%q}`, must(json.Marshal([]byte(name))), c.lease)
	key := c.call("POST", "/v3/lock/lock", lock).Key
	c.call("POST", "/v3/lock/unlock", fmt.Appendf(nil, `{"key":%q}`, key))
}
