//go:build long

package devfleet

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
)

// breakage is a way in which one connection fails.
type breakage string

const (
	// refused closes every connection at once.
	refused breakage = "refused"
	// stalled keeps connections open and passes nothing.
	stalled breakage = "stalled"
	// denied answers as a server does that does not know the key.
	denied breakage = "denied"
	// answersLost passes the requests, and nothing back.
	answersLost breakage = "answers lost"
)

// breakWire breaks the connections that one process opens to another, until mend is called.
func (n *network) breakWire(from, to string, how breakage) (mend func()) {
	n.mu.Lock()
	w := n.wires[from+" "+to]
	n.mu.Unlock()
	if w == nil {
		n.t.Fatalf("the network has no wire from %s to %s", from, to)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	switch how {
	case refused:
		w.turnAwayLocked(func(net.Conn) {})
	case denied:
		w.turnAwayLocked(map[string]func(net.Conn){"queue": denyAsNATS, "s3": denyAsS3}[to])
	case stalled, answersLost:
		w.cut = make(chan struct{})
		w.passesRequests = how == answersLost
	}
	return w.mend
}

func (w *wire) turnAwayLocked(answer func(net.Conn)) {
	w.turnAway = answer
	for conn := range w.open {
		conn.Close() //nolint:errcheck // it may be closed already
	}
}

// admit reports whether a new connection is relayed. If it is not, it has had its answer.
func (w *wire) admit(ctx context.Context, conn net.Conn) bool {
	w.mu.Lock()
	turnAway := w.turnAway
	w.open[conn] = true
	w.mu.Unlock()
	if turnAway == nil {
		return w.carriesRequests(ctx)
	}
	defer context.AfterFunc(ctx, func() { conn.Close() })() //nolint:errcheck // it may be closed already
	turnAway(conn)
	return false
}

func (w *wire) forget(conn net.Conn) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.open, conn)
}

// carriesRequests is whole for the way to the server.
func (w *wire) carriesRequests(ctx context.Context) bool {
	w.mu.Lock()
	passes := w.passesRequests
	w.mu.Unlock()
	return passes || w.whole(ctx)
}

func denyAsNATS(conn net.Conn) {
	fmt.Fprint(conn, `INFO {"auth_required":true,"nonce":"nonce","max_payload":1048576,"headers":true}`+"\r\n")
	if _, err := bufio.NewReader(conn).ReadString('\n'); err == nil {
		fmt.Fprint(conn, "-ERR 'Authorization Violation'\r\n")
	}
}

func denyAsS3(conn net.Conn) {
	const body = "<Error><Code>InvalidAccessKeyId</Code><Message>unknown key</Message></Error>"
	request, err := http.ReadRequest(bufio.NewReader(conn))
	if err != nil {
		return
	}
	io.Copy(io.Discard, request.Body) //nolint:errcheck // what matters is the answer
	fmt.Fprintf(conn, "HTTP/1.1 403 Forbidden\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s", len(body), body)
}
