package chubby

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"
)

// A dialer opens the socket of one conn. A name with several addresses is like a list of servers:
// the attempts overlap, and the first server that responds wins. An accepted connection is not a
// response, because the kernel also accepts connections for a frozen process.
type dialer struct {
	*conn
	port   string
	tls    *tls.Config // nil: plain text
	tlsDir string

	admission sync.Once
	refusal   error         // of admit
	turn      chan struct{} // has an item while a handshake has its head start
}

// An attempt is the outcome of dialling one address.
type attempt struct {
	ip     string
	socket net.Conn
	err    error
}

// openSocket connects to the server. If ip is not empty, it stands for the server's host.
func (c *conn) openSocket(ctx context.Context, ip, tlsDirectory string) (net.Conn, error) {
	d := &dialer{conn: c, tlsDir: tlsDirectory, turn: make(chan struct{}, 1)}
	if path, ok := strings.CutPrefix(c.address, "unix:"); ok {
		return d.open(ctx, "unix", path)
	}
	host, port, err := net.SplitHostPort(c.address)
	if err == nil && tlsDirectory != "" {
		d.tls, err = loadTLS(tlsDirectory, host)
	}
	if d.port = port; err != nil {
		return nil, err
	} else if ip != "" || hostName(c.address) == "" {
		return d.open(ctx, "tcp", net.JoinHostPort(cmp.Or(ip, host), port))
	}
	return d.race(ctx, host)
}

// race dials the addresses of a name. It fails when all of them have failed, even if the lookup is
// still pending: the next dial then finds the answer in the table. A silent address delays the
// report of a refused certificate only until its connect is repeated, unless a lease may still be
// saved by a slow handshake with another address.
func (d *dialer) race(ctx context.Context, host string) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	outcomes := make(chan attempt)
	failures := map[string]error{} // by address; nil while the attempt is pending
	isNew := func(ip string) bool { _, isDialled := failures[ip]; return !isDialled }
	isOpen := func(ip string) bool { return failures[ip] == nil }
	isRefused := func(ip string) bool { return errors.Is(failures[ip], ErrCertificate) }
	l, ips := names.lookUp(host)
	giveUp := func() (net.Conn, error) {
		ip := ips[max(slices.IndexFunc(ips, isRefused), 0)]
		d.ip.Store(&ip)
		return nil, failures[ip]
	}
	answered, again := l.done, d.repeatTimer()
	next := time.After(addressDelay - time.Since(l.began)) // nil: the next address is due
	for {
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-next:
			next = nil
		case <-answered:
			if answered = nil; l.ips != nil {
				ips = l.ips
			} else if ips == nil {
				return nil, l.err
			}
			if len(failures) == 0 {
				next = nil
			}
		case <-again: // While one address is silent, the name may move, or another server may start.
			if slices.ContainsFunc(ips, isRefused) && (d.hasLease == nil || !d.hasLease()) {
				return giveUp()
			}
			l, _ = names.lookUp(host)
			answered, again = l.done, d.repeatTimer()
			for ip := range failures {
				if !isOpen(ip) {
					delete(failures, ip)
				}
			}
		case a := <-outcomes:
			if a.err == nil || a.err == errYielded {
				d.ip.Store(&a.ip)
				return a.socket, a.err
			}
			failures[a.ip], next = a.err, nil
		}
		if ips != nil && !slices.ContainsFunc(ips, isOpen) {
			return giveUp()
		}
		ips = slices.SortedStableFunc(slices.Values(ips),
			func(a, b string) int { return slices.Index(d.tried, a) - slices.Index(d.tried, b) })
		if i := slices.IndexFunc(ips, isNew); i >= 0 && next == nil {
			failures[ips[i]], next = nil, time.After(addressDelay)
			go d.attempt(ctx, ips[i], outcomes)
		}
	}
}

func (d *dialer) repeatTimer() <-chan time.Time {
	if d.connectTimeout == nil {
		return nil
	}
	return time.After(d.connectTimeout())
}

func (d *dialer) attempt(ctx context.Context, ip string, outcomes chan<- attempt) {
	socket, err := d.open(ctx, "tcp", net.JoinHostPort(ip, d.port))
	select {
	case outcomes <- attempt{ip, socket, err}:
	case <-ctx.Done():
		if err == nil {
			_ = socket.Close()
		}
	}
}

// open connects to one address, and performs the handshake.
func (d *dialer) open(ctx context.Context, network, address string) (net.Conn, error) {
	socket, err := d.connect(ctx, network, address)
	if err != nil {
		return nil, err
	}
	d.advance()
	greeted, err := d.greet(ctx, socket)
	if err != nil {
		_ = socket.Close()
	}
	return greeted, err
}

// connect repeats an unanswered connect with new sockets, because the kernel's backoff can outlast
// the lease. The first attempt continues meanwhile, since the network may only be slow.
func (c *conn) connect(ctx context.Context, network, address string) (net.Conn, error) {
	if c.connectTimeout == nil {
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	outcomes := make(chan outcome[net.Conn])
	attempt := func(timeout time.Duration) {
		began := time.Now()
		socket, err := (&net.Dialer{Timeout: timeout}).DialContext(ctx, network, address)
		if err != nil && timeout > 0 && time.Since(began) >= timeout {
			return
		}
		select {
		case outcomes <- outcome[net.Conn]{socket, err}:
		case <-ctx.Done():
			if err == nil {
				_ = socket.Close()
			}
		}
	}
	go attempt(0)
	for timeout := c.connectTimeout(); ; {
		select {
		case o := <-outcomes:
			return o.result, o.err
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(timeout):
			timeout = c.connectTimeout()
			go attempt(timeout)
		}
	}
}

// greet starts handshakes one after the other, since all pending connects succeed together when an
// outage ends.
func (d *dialer) greet(ctx context.Context, socket net.Conn) (_ net.Conn, err error) {
	if tcp, isTCP := socket.(*net.TCPConn); isTCP {
		capRetransmission(tcp)
	}
	d.admission.Do(func() {
		if d.admit != nil {
			d.refusal = d.admit(ctx)
		}
	})
	if d.refusal != nil {
		return nil, d.refusal
	} else if d.tls == nil && hostName(d.address) == "" {
		return socket, nil
	}
	select {
	case d.turn <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	endTurn := time.AfterFunc(max(addressDelay, d.handshakeGap), func() { <-d.turn })
	defer func() {
		if endTurn.Stop() && err != nil {
			<-d.turn
		}
	}()
	if d.tls == nil {
		return greetPlain(ctx, socket)
	}
	secured := tls.Client(socket, d.tls)
	if err = secured.HandshakeContext(ctx); err == nil {
		return secured, nil
	} else if errors.As(err, new(*tls.CertificateVerificationError)) {
		err = fail(ErrCertificate, "the server's certificate is refused; compare %s and the "+
			"address with it: %w", filepath.Join(d.tlsDir, "ca.crt"), err)
	}
	return nil, err
}

const (
	http2Preface  = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
	emptySettings = "\x00\x00\x00\x04\x00\x00\x00\x00\x00"
)

// greetPlain waits for the first byte of a server without TLS. Some proxies send nothing before the
// client has begun HTTP/2, so it does that in place of gRPC.
func greetPlain(ctx context.Context, socket net.Conn) (net.Conn, error) {
	stop := context.AfterFunc(ctx, func() { _ = socket.Close() })
	first := make([]byte, 1)
	_, err := io.WriteString(socket, http2Preface+emptySettings)
	if err == nil {
		_, err = io.ReadFull(socket, first)
	}
	if !stop() {
		return nil, ctx.Err()
	} else if err != nil {
		return nil, fail(errNoAnswer, "the server closed the connection without responding; "+
			"it may require TLS: %v", err)
	}
	return &greetedSocket{socket, first, len(http2Preface)}, nil
}

// A greetedSocket hides the exchange of greetPlain from gRPC.
type greetedSocket struct {
	net.Conn
	unread  []byte
	written int // so many of gRPC's next bytes have already been sent
}

func (s *greetedSocket) Read(p []byte) (int, error) {
	if n := copy(p, s.unread); n > 0 {
		s.unread = s.unread[n:]
		return n, nil
	}
	return s.Conn.Read(p)
}

func (s *greetedSocket) Write(p []byte) (int, error) {
	skipped := min(s.written, len(p))
	s.written -= skipped
	n, err := s.Conn.Write(p[skipped:])
	return skipped + n, err
}
