package chubby

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/dns/dnsmessage"
)

const table = `# Two cells.
[Berlin] ; the first
servers = b1:1, b2:1,   # goes on
          b3:1
servers: unix:/b4
tls = "/tls #1"
id = 000102030405060708090a0b0c0d0e0f
[tokyo]
servers = t:1
tls = NONE
[oslo]
tls = /oslo
[empty]
`

func TestRoutes(t *testing.T) {
	const berlin = "berlin [b1:1 b2:1 b3:1 unix:/b4]  /tls #1 16"
	for _, c := range []struct {
		name, table, conf, env string
		config                 Config
		want                   string // the route, or words of the error
		kind                   error
	}{
		{name: "berlin", table: table, env: "TLS=/env", want: berlin},
		{name: "berlin", table: table, env: "CELL=berlin", want: berlin},
		{name: "tokyo", table: table, env: "TLS=/env", want: "tokyo [t:1]   0"},
		{name: "tokyo", table: table, config: Config{TLS: "/own"}, want: "tokyo [t:1]  /own 0"},
		{name: "tokyo", table: table, config: Config{Servers: []string{"x:1"}}, want: " [x:1]   0"},
		{name: "tokyo", table: table, env: "SERVERS=e:1 CELL=tokyo", want: "tokyo [e:1]   0"},
		{name: "tokyo", table: table, env: "CELL=tokyo", conf: "servers=c:1\ncell=rome",
			want: "tokyo [t:1]   0"},
		{name: "rome", table: table, env: "SERVERS=e:1", want: " [e:1]   0"},
		{name: "local", table: "nonsense", conf: "[other]\n?\n[chubby]\nservers=c:1\ntls=/c",
			want: " [c:1]  /c 0"},
		{name: "oslo", table: "domain = d.test\n" + table, want: "oslo [] _chubby._tcp.oslo.d.test /oslo 0"},
		{name: "oslo", table: table, want: "no servers for [oslo]", kind: ErrConfig},
		{name: "empty", table: table, want: "no cell empty", kind: ErrWrongCell},
		{name: "a", table: "[a]\nservers=x:1\n[a]\ntls=/x", want: ":3: this is the second", kind: ErrConfig},
		{name: "a", table: "[a]\ntls=/x\ntls=/y", want: ":3: tls is given twice", kind: ErrConfig},
		{name: "a", table: "[a]\nsevers=x:1", want: "no setting severs", kind: ErrConfig},
		{name: "a", table: "[a]\nid=12", want: "32 hexadecimal", kind: ErrConfig},
		{name: "a", table: "[local]\nservers=x:1", want: `not "local"`, kind: ErrConfig},
		{name: "local", conf: "servers =\n  a:1,\n  b:1 # x=y", want: " [a:1 b:1]   0"},
		{name: "local", conf: "servers = a:1,\n  tls: /c", want: " [a:1]  /c 0"},
		{name: "local", conf: "# note\rservers\u00a0=\u00a0a:1\r\x1a", want: " [a:1]   0"},
		{name: "local", conf: "\x00" + strings.Join(strings.Split("servers=a:1", ""), "\x00"),
			want: " [a:1]   0"},
		{name: "a", table: "[a]\nservers = unix:/a ; b:1 ;[::1]:2, c:3 ; spare ; d:4",
			want: "a [unix:/a b:1 [::1]:2 c:3]   0"},
		{name: "local", conf: "servers = a:1 ; b:1,\n \t\u00a0\n ; x:1\n  c:1 ; d:1 # e:1",
			want: " [a:1 b:1 c:1 d:1]   0"},
		{name: "local", conf: "servers = a:1 ; was b:1\nservers = c:1 ; 10:30\nservers = d:1 ; e\n" +
			"servers = f:1 ;\nservers = ; g:1\ntls = /c ; h:1", want: " [a:1 c:1 d:1 f:1]  /c 0"},
		{name: "local", env: "SERVERS=a,[::1],10.0.0.1", want: " [a:7401 [::1]:7401 10.0.0.1:7401]   0"},
		{name: "local", env: "SERVERS=a:7401,7402", want: "want host:port", kind: ErrConfig},
		{name: "local", config: Config{Lease: time.Hour}, want: "1s to 60s", kind: ErrConfig},
	} {
		t.Run(c.want, func(t *testing.T) {
			directory := t.TempDir()
			for file, text := range map[string]string{"cells": c.table, "chubby.conf": c.conf} {
				if err := os.WriteFile(filepath.Join(directory, file), []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			t.Setenv("XDG_CONFIG_HOME", directory)
			t.Setenv("CHUBBY_CELLS", filepath.Join(directory, "cells"))
			for setting := range strings.FieldsSeq("SERVERS= CELL= TLS= " + c.env) {
				name, value, _ := strings.Cut(setting, "=")
				t.Setenv("CHUBBY_"+name, value)
			}
			var r route
			s, err := settle(c.config)
			if err == nil {
				r, err = s.route(c.name)
			}
			got := fmt.Sprintf("%s %v %s %s %d", r.name, r.servers, r.service, r.tls, len(r.id))
			if !errors.Is(err, c.kind) || err == nil && got != c.want ||
				err != nil && !strings.Contains(err.Error(), c.want) {
				t.Fatalf("got %q, %v", got, err)
			}
		})
	}
}

// answerDNS is a name server over a pipe, which knows the cell oslo.
func answerDNS(pipe net.Conn) {
	defer pipe.Close()
	var m dnsmessage.Message
	data := make([]byte, 2048)
	if n, _ := pipe.Read(data); n < 2 || m.Unpack(data[2:n]) != nil {
		return
	}
	m.Response, m.Authoritative, m.RCode = true, true, dnsmessage.RCodeNameError
	if name := m.Questions[0].Name; name.String() == "_chubby._tcp.oslo.d.test." {
		m.RCode, m.Answers = dnsmessage.RCodeSuccess, []dnsmessage.Resource{{
			Header: dnsmessage.ResourceHeader{Name: name, Class: dnsmessage.ClassINET},
			Body:   &dnsmessage.SRVResource{Target: dnsmessage.MustNewName("o1.d.test."), Port: 7401}}}
	}
	data, _ = m.Pack()
	_, _ = pipe.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(data))), data...))
}

func TestDNS(t *testing.T) {
	defer func(usual *net.Resolver) { net.DefaultResolver = usual }(net.DefaultResolver)
	net.DefaultResolver = &net.Resolver{PreferGo: true,
		Dial: func(context.Context, string, string) (net.Conn, error) {
			near, far := net.Pipe()
			go answerDNS(far)
			return near, nil
		}}
	servers, err := route{service: "_chubby._tcp.oslo.d.test"}.addresses(t.Context())
	if fmt.Sprint(servers) != "[o1.d.test:7401]" {
		t.Fatal(servers, err)
	}
	_, err = route{service: "_chubby._tcp.rome.d.test"}.addresses(t.Context())
	if !errors.Is(err, ErrWrongCell) {
		t.Fatal(err)
	}
	s := &session{route: route{service: "_chubby._tcp.rome.d.test", servers: servers}}
	if r, err := s.lookUp(t.Context()); err != nil || len(r.servers) != 1 {
		t.Fatal("the last good answer was not kept:", r, err)
	}
}

func TestUnreachableFilesAreMissing(t *testing.T) {
	closed, unreadable := filepath.Join(t.TempDir(), "closed"), t.TempDir()
	if err := errors.Join(os.Mkdir(closed, 0o600),
		os.Mkdir(filepath.Join(unreadable, "chubby.conf"), 0o700)); err != nil {
		t.Fatal(err)
	}
	t.Setenv("CHUBBY_CELLS", "")
	// Even root cannot search os.DevNull.
	for directory, want := range map[string]error{closed: nil, os.DevNull: nil, unreadable: ErrConfig} {
		t.Setenv("XDG_CONFIG_HOME", directory)
		_, err := settle(Config{})
		if _, tableErr := readTable(); !errors.Is(err, want) || tableErr != nil {
			t.Errorf("%s: %v, %v", directory, err, tableErr)
		}
	}
}
