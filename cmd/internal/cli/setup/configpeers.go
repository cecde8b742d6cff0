package setup

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/oomfleet/oomfleet/cmd/internal/config"
	"github.com/oomfleet/oomfleet/cmd/internal/node"
)

// coordinatorPreflights try what the coordinators of this machine need beside
// queue and store.
func (a *app) coordinatorPreflights(fleet *config.Fleet, own []config.Coordinator) []preflight {
	if len(own) == 0 {
		return nil
	}
	_, errTokens := node.OpenTokens(fleet, nil)
	certificates, errFiles := node.WatchCertificates(fleet, &own[0], nil)
	unreadable := errors.Join(errTokens, errFiles)
	all := []preflight{{"keys", func(context.Context) (string, error) {
		return "all key, certificate and token files are readable", unreadable
	}}}
	if unreadable != nil {
		return all
	}
	for _, c := range fleet.Coordinators {
		all = append(all, preflight{"coordinator " + c.ID, func(ctx context.Context) (string, error) {
			api, err := url.Parse(c.API)
			if err != nil {
				return "", err
			}
			var fit string
			if slices.Contains(own, c) {
				fit, err = canRunHere(fleet, c, api.Host)
			}
			raftUp, errRaft := portAnswers(ctx, c.Raft, certificates.RaftTLS())
			apiUp, errAPI := portAnswers(ctx, api.Host, certificates.PeerTLS())
			if errRaft == nil && errAPI == nil && raftUp != apiUp {
				errAPI = fmt.Errorf("only one of %s and %s answers: another program uses that port, or a firewall blocks the other", c.Raft, api.Host)
			}
			return map[bool]string{true: "listens", false: "not started"}[raftUp] + fit, errors.Join(err, errRaft, errAPI)
		}})
	}
	return all
}

// clashes finds an address that stands twice, and a data folder that two
// coordinators of one host name. Either would stop only the second to start.
func clashes(all []config.Coordinator) error {
	var errs []error
	users := map[string]string{}
	take := func(what, user string) {
		if first, taken := users[what]; taken {
			errs = append(errs, fmt.Errorf("%s and %s are both %s: give each its own", first, user, what))
		}
		users[what] = user
	}
	for _, c := range all {
		take(c.Raft, "raft of "+c.ID)
		if api, err := url.Parse(c.API); err == nil {
			take(api.Host, "api of "+c.ID)
		}
		if host, _, err := net.SplitHostPort(c.Raft); err == nil {
			take(filepath.Clean(c.DataDir)+" on "+host, "data_dir of "+c.ID)
		}
	}
	return errors.Join(errs...)
}

// coordinatorsHere are those whose raft address is one of this machine.
func coordinatorsHere(fleet *config.Fleet) []config.Coordinator {
	return slices.DeleteFunc(slices.Clone(fleet.Coordinators), func(c config.Coordinator) bool {
		_, _, err := listenIP(c.Raft)
		return err != nil
	})
}

// listenIP is where this machine would listen for the host of an address.
func listenIP(address string) (host string, ip net.IP, err error) {
	if host, _, err = net.SplitHostPort(address); err != nil {
		return "", nil, err
	}
	l, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
	if err != nil {
		return "", nil, fmt.Errorf("%s is not an address of this machine: %w", host, err)
	}
	return host, l.Addr().(*net.TCPAddr).IP, l.Close()
}

// canRunHere checks a coordinator's addresses, certificates and data folder.
func canRunHere(fleet *config.Fleet, me config.Coordinator, api string) (string, error) {
	var ends []time.Time
	for _, port := range []struct {
		address string
		files   config.TLSFiles
	}{{me.Raft, fleet.Raft}, {api, fleet.API.TLSFiles}} {
		host, ip, err := listenIP(port.address)
		if err != nil {
			return "", err
		}
		if ip.IsLoopback() && host != "localhost" && net.ParseIP(host) == nil { // as Debian writes a machine's own name
			return "", fmt.Errorf("%s resolves to %s here, which other machines cannot reach: correct /etc/hosts", host, ip)
		}
		if port.files.CertFile != "" {
			end, err := node.CertFiles(port.files).Verify(host)
			if err != nil {
				return "", fmt.Errorf("%w: issue a new one with fleetctl secure certificate", err)
			}
			ends = append(ends, end)
		}
	}
	if err := folderWritable(me.DataDir); err != nil {
		return "", fmt.Errorf("this user cannot write data_dir %s: %w", me.DataDir, err)
	}
	if len(ends) == 0 {
		return "; can run here", nil
	}
	return "; can run here, certificate valid until " + slices.MinFunc(ends, time.Time.Compare).Format(time.DateOnly), nil
}

// folderWritable fails unless a folder can be written or made. It makes nothing: a
// check by root must not leave a folder that the service cannot write.
func folderWritable(path string) error {
	info, err := os.Stat(path)
	switch parent := filepath.Dir(path); {
	case errors.Is(err, fs.ErrNotExist) && parent != path:
		return folderWritable(parent)
	case err != nil:
		return err
	case !info.IsDir():
		return syscall.ENOTDIR
	}
	return unix.Access(path, unix.W_OK|unix.X_OK)
}

// portAnswers says whether somebody listens at an address, with TLS if secure is
// not nil. A machine that refuses the connection was reached, so that is no error.
func portAnswers(ctx context.Context, address string, secure *tls.Config) (bool, error) {
	dial := new(net.Dialer).DialContext
	if secure != nil {
		dial = (&tls.Dialer{Config: secure}).DialContext
	}
	conn, err := dial(ctx, "tcp", address)
	if errors.Is(err, syscall.ECONNREFUSED) {
		return false, nil
	}
	if errors.As(err, new(tls.RecordHeaderError)) {
		return false, fmt.Errorf("a program without TLS listens on %s, perhaps fleetctl dev: stop it, or change the port in the configuration", address)
	}
	if err != nil {
		return false, fmt.Errorf("connect to %s: %w: check DNS, the firewall and which program listens there", address, err)
	}
	conn.Close()
	return true, nil
}
