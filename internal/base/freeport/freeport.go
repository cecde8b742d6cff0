// Package freeport finds loopback addresses for servers that must know theirs before they listen, or start again.
package freeport

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
)

// Ports are given out below those that outgoing connections take, 32768 and up
// on Linux: a client that connects anywhere, or again and again to a server that
// is down, must not come to sit on the port that a server starts on next.
const (
	lowestPort  = 10000
	highestPort = 32767
	portTries   = 100
)

// triedPorts keeps a port from being given out again before its server has begun to listen.
var triedPorts sync.Map

// Listen listens on a port that it has not given out before.
func Listen() (net.Listener, error) {
	err := errors.New("all were tried before")
	for range portTries {
		var l net.Listener
		port := lowestPort + rand.IntN(highestPort-lowestPort+1)
		if _, wasTried := triedPorts.LoadOrStore(port, true); wasTried {
			continue
		}
		if l, err = net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(port))); err == nil {
			return l, nil
		}
	}
	return nil, fmt.Errorf("find a free port between %d and %d: %w", lowestPort, highestPort, err)
}

// Address returns one on which nothing listens now. It never returns one twice.
func Address() (string, error) {
	l, err := Listen()
	if err != nil {
		return "", err
	}
	return l.Addr().String(), l.Close()
}
