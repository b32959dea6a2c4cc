package chubby

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"chubby.invalid/chubby.git/libchubby/go/internal/sessionfile"
)

// A Config says how to reach the cell. The zero value finds it as the tool chubby does: by the
// environment, by chubby.conf, and by the table of cells, chubby-cells(5).
type Config struct {
	// Servers has at most 16 addresses, "host:port" or "unix:/path". If it is set, all paths go
	// there, and the table of cells is not read. The default is $CHUBBY_SERVERS, and at last the
	// addresses of "chubbyd dev".
	Servers []string

	// Cell is the name of the cell of /ls/local. The default is $CHUBBY_CELL. Without a name,
	// the client takes the cell that answers.
	Cell string

	// TLS is the directory of ca.crt, tls.crt and tls.key, or "none". The files are read again
	// for each connection. The default is what the table of cells or $CHUBBY_TLS says.
	TLS string

	// Lease is how long the cell keeps the locks of a client that it does not hear, from 1 to 60
	// seconds. The default is 12 seconds.
	Lease time.Duration

	// ConnectTimeout is the time after which calls fail with [ErrUnavailable] if their cell has
	// never answered, since its address may be wrong. The default is 10 seconds. Once the cell
	// has answered, only their contexts limit calls.
	ConnectTimeout time.Duration

	// StopTimeout is how long [Client.Close] waits for the work of [Client.Lead] and
	// [Client.Shards] to return. The default is 20 seconds.
	StopTimeout time.Duration

	// Logger is told of lost locks, lost masters and new sessions. The default is [slog.Default].
	Logger *slog.Logger

	// Observer is told when a wait or a hold of a lock, a semaphore or an election ends. It gets
	// the values of the caller's context. It may run on several goroutines at once, should return
	// quickly, and must not call [Client.Close]. A panic in it is logged and ignored.
	Observer func(ctx context.Context, event LockEvent)
}

const (
	maxServers  = 16
	defaultPort = "7401"
	devServers  = "127.0.0.1:7401,127.0.0.1:7402,127.0.0.1:7403,127.0.0.1:7404,127.0.0.1:7405"
)

var cellName = regexp.MustCompile(`^[a-z0-9._-]{1,63}$`)

// bareHost matches a server without a port. A bare number is a port that has lost its host.
var bareHost = regexp.MustCompile(`^(\d*[A-Za-z._-][\w.-]*|\[.+\])$`)

// A route says where one cell is.
type route struct {
	name    string // "": any
	servers []string
	service string // the SRV record that names the servers; servers is then its last answer
	tls     string // "": plain text
	id      []byte // nil: any
	listed  bool   // it comes from the table
}

// settings are a Config with all that the environment and chubby.conf add.
type settings struct {
	Config
	usual      route // of the default servers
	hasServers bool  // somebody has named them
	ownTLS     bool  // Config.TLS wins over the table

	sessionDir string // empty if sessions have no files
	createFile func(path string) (remove func(), err error)
}

func settle(config Config) (*settings, error) {
	s := &settings{Config: config, ownTLS: config.TLS != ""}
	s.sessionDir, s.createFile = sessionfile.Directory(), sessionfile.Create
	s.Lease = cmp.Or(s.Lease, 12*time.Second)
	s.ConnectTimeout = cmp.Or(s.ConnectTimeout, 10*time.Second)
	s.StopTimeout = cmp.Or(s.StopTimeout, 20*time.Second)
	s.Logger = cmp.Or(s.Logger, slog.Default())
	if s.Lease < time.Second || s.Lease > time.Minute {
		return nil, fail(ErrConfig, "the lease must be 1s to 60s, not %v", s.Lease)
	}
	if s.ConnectTimeout < 0 || s.StopTimeout < 0 {
		return nil, fail(ErrConfig, "ConnectTimeout and StopTimeout must not be negative")
	}
	sources := []section{
		{"servers": strings.Join(config.Servers, ","), "cell": config.Cell, "tls": config.TLS},
		{"servers": os.Getenv("CHUBBY_SERVERS"), "cell": os.Getenv("CHUBBY_CELL"),
			"tls": os.Getenv("CHUBBY_TLS")},
	}
	for _, file := range slices.DeleteFunc(usualFiles("chubby.conf"), isSpecialFile) {
		sections, err := readSections(file, "chubby")
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return nil, err
		}
		for _, source := range []section{sections["chubby"], sections[""]} {
			for key := range source {
				if key != "servers" && key != "cell" && key != "tls" && key != "timeout" {
					s.Logger.Warn("chubby: ignoring an unknown setting", "file", file, "name", key)
				}
			}
			sources = append(sources, source)
		}
	}
	var servers string
	for _, source := range sources {
		servers = cmp.Or(servers, source["servers"])
		s.Cell, s.TLS = cmp.Or(s.Cell, source["cell"]), cmp.Or(s.TLS, source["tls"])
		if servers != "" {
			s.usual.name = cmp.Or(s.usual.name, source["cell"])
		}
	}
	if s.Cell = cmp.Or(s.Cell, "local"); !cellName.MatchString(s.Cell) {
		return nil, fail(ErrConfig, "%q is no name of a cell: want 1 to 63 of a-z 0-9 - . _", s.Cell)
	}
	var err error
	s.hasServers, s.usual.tls = servers != "", tlsDirectory(s.TLS)
	s.usual.servers, err = parseServers(cmp.Or(servers, devServers))
	return s, err
}

func tlsDirectory(setting string) string {
	if strings.EqualFold(setting, "none") {
		return ""
	}
	return setting
}

// usualFiles returns the user's and the system's file, if they exist. As in the other clients, a
// file counts as missing if this user cannot search its directory, as after "sudo -u".
func usualFiles(name string) []string {
	var files []string
	if directory := os.Getenv("XDG_CONFIG_HOME"); directory != "" {
		files = []string{filepath.Join(directory, name)}
	} else if home, err := os.UserHomeDir(); err == nil {
		files = []string{filepath.Join(home, ".config", name)}
	}
	files = append(files, filepath.Join("/etc/chubby", name))
	return slices.DeleteFunc(files, func(file string) bool {
		_, err := os.Stat(file)
		return err != nil
	})
}

func splitServers(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool {
		return r == ',' || r == ';' || unicode.IsSpace(r)
	})
}

func parseServers(text string) ([]string, error) {
	servers := splitServers(text)
	if len(servers) < 1 || len(servers) > maxServers {
		return nil, fail(ErrConfig, "want 1 to %d servers, not %d", maxServers, len(servers))
	}
	for i, server := range servers {
		if bareHost.MatchString(server) {
			server += ":" + defaultPort
			servers[i] = server
		}
		host, port, _ := net.SplitHostPort(server)
		number, err := strconv.ParseUint(port, 10, 16)
		if !strings.HasPrefix(server, "unix:/") && (host == "" || err != nil || number == 0) {
			return nil, fail(ErrConfig, "server %.100q: want host:port or unix:/path", server)
		}
	}
	return servers, nil
}

// route follows the rules of "Where a cell is found" in chubby-cells(5).
func (s *settings) route(name string) (route, error) {
	usual := s.usual
	if usual.name = s.Cell; s.Cell == "local" {
		usual.name = ""
	}
	if len(s.Servers) > 0 || name == "local" {
		return usual, nil
	}
	if name == s.usual.name {
		if name != s.Cell { // The program has chosen another default cell.
			usual.name, usual.listed = name, true
		}
		return usual, nil
	}
	table, err := readTable()
	if err != nil {
		return route{}, err
	}
	entry, domain := table[name], table[""]["domain"]
	r := route{name: name, tls: usual.tls, listed: true}
	if entry["tls"] != "" && !s.ownTLS {
		r.tls = tlsDirectory(entry["tls"])
	}
	if entry["id"] != "" {
		r.id, _ = hex.DecodeString(entry["id"]) // checkEntry has seen it.
	}
	switch {
	case entry["servers"] != "":
		r.servers, err = parseServers(entry["servers"])
	case domain != "":
		r.service = "_chubby._tcp." + name + "." + domain
	case len(entry) > 0:
		err = fail(ErrConfig, "the table of cells has no servers for [%s]: add them, or a domain", name)
	case len(table) > 0 && !s.hasServers:
		err = fail(ErrWrongCell, "the table of cells has no cell %s: correct the name, or add it", name)
	default:
		return usual, nil
	}
	return r, err
}

// addresses returns the servers that the application or DNS names.
func (r route) addresses(ctx context.Context) ([]string, error) {
	if r.service == "" {
		return r.servers, nil
	}
	_, records, err := net.DefaultResolver.LookupSRV(ctx, "", "", strings.TrimSuffix(r.service, ".")+".")
	if dns := new(net.DNSError); errors.As(err, &dns) && dns.IsNotFound {
		return nil, fail(ErrWrongCell, "DNS has no SRV record %s: correct the name of the cell, "+
			"or add its servers to DNS or to the table of cells", r.service)
	} else if err != nil {
		return nil, fail(ErrUnavailable, "%w", err)
	}
	var servers []string
	for _, record := range records {
		host := strings.TrimSuffix(record.Target, ".")
		servers = append(servers, net.JoinHostPort(host, strconv.Itoa(int(record.Port))))
	}
	return parseServers(strings.Join(servers, ","))
}

// readTable returns the entries by their names, and the domain under the empty name.
func readTable() (map[string]section, error) {
	files, only := usualFiles("chubby-cells.conf"), os.Getenv("CHUBBY_CELLS")
	if only != "" {
		files = []string{only}
	}
	table := map[string]section{}
	for _, file := range slices.Backward(files) {
		sections, err := readSections(file, "")
		if only == "" && errors.Is(err, os.ErrNotExist) {
			continue
		} else if err != nil {
			return nil, err
		} else if len(sections) > 256+min(len(sections[""]), 1) {
			return nil, fail(ErrConfig, "%s: a table may have 256 entries", file)
		}
		for name, entry := range sections {
			if err := checkEntry(name, entry); err != nil {
				return nil, fail(ErrConfig, "%s: [%s]: %v", file, name, err)
			}
			table[name] = entry
		}
	}
	return table, nil
}

func checkEntry(name string, entry section) error {
	if name != "" && (name == "local" || !cellName.MatchString(name)) {
		return errors.New(`a name has 1 to 63 of a-z 0-9 - . _, and is not "local"`)
	}
	for key, value := range entry {
		switch id, err := hex.DecodeString(value); {
		case value == "":
			return errors.New(key + " has no value")
		case (name == "") != (key == "domain"):
			return errors.New(key + ": only domain stands above the first section, and only there")
		case key == "servers":
			if _, err := parseServers(value); err != nil {
				return err
			}
		case key == "tls" && tlsDirectory(value) != "" && !filepath.IsAbs(value):
			return errors.New(`tls must be an absolute path, or "none"`)
		case key == "id" && (err != nil || len(id) != 16):
			return errors.New("id must have 32 hexadecimal digits")
		case key != "tls" && key != "id" && key != "domain":
			return errors.New("there is no setting " + key + ": want servers, tls or id")
		}
	}
	return nil
}
