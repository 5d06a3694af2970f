// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"math/rand"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const timeout = 10 * time.Second

var emptyFrame = []byte{0x81, 0x80, 1, 2, 3, 4} // a final text frame, and its mask

// record is the result of one request or WebSocket message. Times are Unix seconds.
type record struct {
	Kind, Host, Name, Body, Error, Serial, ID string
	Began, Ended, Expires                     float64
	Connections                               int64 // that the client has opened so far
}

// client is of the kind h1, h2 or ws, which keep a connection open, or fresh, which makes a handshake for each request.
type client struct {
	kind, host, name string
	transport        *http.Transport
	connections      atomic.Int64
	socket           net.Conn
	frames           *bufio.Reader
}

func now() float64 { return float64(time.Now().UnixMicro()) / 1e6 }

func newClient(kind, host, port, name, rootFile string) *client {
	c := &client{kind: kind, host: host, name: name}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(must(os.ReadFile(rootFile)))
	c.transport = &http.Transport{
		TLSClientConfig:   &tls.Config{RootCAs: roots, ServerName: name},
		ForceAttemptHTTP2: kind == "h2",
		DisableKeepAlives: kind == "fresh",
		DialContext: func(context.Context, string, string) (net.Conn, error) {
			c.connections.Add(1)
			return net.DialTimeout("tcp", net.JoinHostPort(host, port), timeout)
		},
	}
	if kind == "h2" {
		c.transport.MaxConnsPerHost = 1
	}
	return c
}

// order returns a body that Go's transport cannot rewind, so that it does not repeat the request. The exception is
// HTTP/2, where it repeats, like a browser, only a request that the server has declared unprocessed. A graceful
// shutdown does that to a request that crosses its GOAWAY frame.
func (c *client) order() io.Reader {
	if c.kind == "h2" {
		return strings.NewReader("order")
	}
	return io.MultiReader(strings.NewReader("order"))
}

func (c *client) request(method string, body io.Reader, r *record) error {
	r.ID = fmt.Sprintf("%x", rand.Uint64())
	url := "https://" + c.name + "/?" + r.ID
	response, err := (&http.Client{Transport: c.transport, Timeout: timeout}).Do(must(http.NewRequest(method, url, body)))
	if err != nil {
		return err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	certificate := response.TLS.PeerCertificates[0]
	r.Body, r.Serial, r.Expires = string(text), certificate.SerialNumber.String(), float64(certificate.NotAfter.Unix())
	if response.StatusCode != 200 || (response.ProtoMajor == 2) != (c.kind == "h2") {
		return fmt.Errorf("%s %s", response.Proto, response.Status)
	}
	return err
}

func (c *client) upgrade() error {
	conn, err := c.transport.DialContext(context.Background(), "", "")
	if err != nil {
		return err
	}
	c.socket = tls.Client(conn, c.transport.TLSClientConfig)
	c.socket.SetDeadline(time.Now().Add(timeout))
	c.frames = bufio.NewReader(c.socket)
	fmt.Fprintf(c.socket, "GET /socket HTTP/1.1\r\nHost: %s\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"+
		"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n", c.name)
	response, err := http.ReadResponse(c.frames, nil)
	if err == nil && response.StatusCode != 101 {
		return fmt.Errorf("upgrade: %s", response.Status)
	}
	return err
}

func (c *client) message(r *record) (err error) {
	defer func() {
		if err != nil && c.socket != nil {
			c.socket.Close()
			c.socket = nil
		}
	}()
	if c.socket == nil {
		if err = c.upgrade(); err != nil {
			return err
		}
	}
	c.socket.SetDeadline(time.Now().Add(timeout))
	c.socket.Write(emptyFrame)
	header := make([]byte, 2)
	if _, err = io.ReadFull(c.frames, header); err != nil {
		return err
	}
	text := make([]byte, header[1])
	_, err = io.ReadFull(c.frames, text)
	r.Body = string(text)
	return err
}

func (c *client) once() {
	r := record{Kind: c.kind, Host: c.host, Name: c.name, Began: now()}
	var err error
	if c.kind == "ws" {
		err = c.message(&r)
	} else {
		err = c.request("POST", c.order(), &r)
	}
	if err != nil {
		r.Error = err.Error()
	}
	r.Ended, r.Connections = now(), c.connections.Load()
	os.Stdout.Write(append(must(json.Marshal(r)), '\n'))
}

// clients ROOTS INTERVAL KIND,HOST,NAME... prints records until stdin closes. The kinds h2 and fresh do not wait for a
// response, so a request that hangs cannot hide the failure of later ones.
func clients(args []string) {
	interval := must(time.ParseDuration(args[1]))
	var stopped atomic.Bool
	var running sync.WaitGroup
	start := func(work func()) {
		running.Add(1)
		go func() { defer running.Done(); work() }()
	}
	for _, target := range args[2:] {
		parts := strings.Split(target, ",")
		c := newClient(parts[0], parts[1], "443", parts[2], args[0])
		start(func() {
			time.Sleep(time.Duration(rand.Int63n(int64(interval))))
			for ticks := time.Tick(interval); !stopped.Load(); <-ticks {
				if c.kind == "h2" || c.kind == "fresh" {
					start(c.once)
				} else {
					c.once()
				}
			}
		})
	}
	io.Copy(io.Discard, os.Stdin)
	stopped.Store(true)
	running.Wait()
}

// throughput ROOTS DURATION HOST PORT NAME prints the GET requests per second on 32 HTTP/1.1 connections.
func throughput(args []string) {
	duration := must(time.ParseDuration(args[1]))
	var count atomic.Int64
	for i := 0; i < 32; i++ {
		go func(c *client) {
			for ; ; count.Add(1) {
				if err := c.request("GET", nil, &record{}); err != nil {
					log.Fatal(err)
				}
			}
		}(newClient("h1", args[2], args[3], args[4], args[0]))
	}
	time.Sleep(duration / 4)
	before, began := count.Load(), now()
	time.Sleep(duration)
	fmt.Println(float64(count.Load()-before) / (now() - began))
}
