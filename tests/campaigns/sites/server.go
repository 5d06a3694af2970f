// SPDX-License-Identifier: Apache-2.0

// The application and the clients of the campaign `sites`. The first argument selects one.
package main

import (
	"crypto/sha1"
	"encoding/base64"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"
)

const postDelay = 100 * time.Millisecond // keeps some requests in flight at any time

func main() {
	commands := map[string]func([]string){"serve": serve, "clients": clients, "throughput": throughput}
	commands[os.Args[1]](os.Args[2:])
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

// identity names the copy, its version and the visitor.
func identity(r *http.Request) string {
	return os.Getenv("MESOS_TASK_ID") + " " + os.Getenv("V") + " " + r.Header.Get("X-Forwarded-For")
}

// serve LEDGER sends the ID of each POST to a UDP address outside the host. It exits at once on SIGTERM.
func serve(args []string) {
	ledger := must(net.Dial("udp", args[0]))
	http.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		if r.Method == "POST" {
			io.WriteString(ledger, r.URL.RawQuery)
			io.Copy(io.Discard, r.Body)
			time.Sleep(postDelay)
		}
		io.WriteString(w, identity(r))
	})
	http.HandleFunc("/upload", func(w http.ResponseWriter, r *http.Request) {
		count, _ := io.Copy(io.Discard, r.Body)
		fmt.Fprint(w, count)
	})
	http.HandleFunc("/socket", webSocket)
	go func() { log.Fatal(http.ListenAndServe(":8000", nil)) }()
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM)
	<-stop
}

// webSocket answers each empty text frame.
func webSocket(w http.ResponseWriter, r *http.Request) {
	conn, stream, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}
	defer conn.Close()
	sum := sha1.Sum([]byte(r.Header.Get("Sec-WebSocket-Key") + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"))
	fmt.Fprintf(conn, "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"+
		"Sec-WebSocket-Accept: %s\r\n\r\n", base64.StdEncoding.EncodeToString(sum[:]))
	text := identity(r)
	for {
		if _, err := stream.Discard(len(emptyFrame)); err != nil {
			return
		}
		conn.Write(append([]byte{0x81, byte(len(text))}, text...))
	}
}
