package run

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestACutLinkDelaysBytesAndLosesNone(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	var d net.Dialer
	c := &splittable{file: filepath.Join(t.TempDir(), "cut"), dial: d.DialContext}
	ctx, cancel := context.WithCancel(t.Context())
	watched := make(chan struct{})
	go func() { defer close(watched); c.watch(ctx) }()
	defer func() { cancel(); <-watched }()
	_, port, _ := net.SplitHostPort(l.Addr().String())
	set := func(text string) {
		t.Helper()
		if err := os.WriteFile(c.file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		for c.reaches(port) == (text != "") {
			time.Sleep(time.Millisecond)
		}
	}
	conn, err := c.Dial(ctx, "tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	other, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	set("localhost:1\n" + l.Addr().String() + "\n")
	for _, text := range []string{"a", "b"} { // neither is refused
		if _, err := conn.Write([]byte(text)); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := other.Write([]byte("c")); err != nil {
		t.Fatal(err)
	}
	_ = conn.SetReadDeadline(time.Now().Add(50 * time.Millisecond))
	b := make([]byte, 2)
	if n, err := conn.Read(b); n != 0 || !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("%q arrives over a cut link: %v", b[:n], err)
	}
	short, stop := context.WithTimeout(ctx, 50*time.Millisecond)
	defer stop()
	if _, err := c.Dial(short, "tcp", l.Addr().String()); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("a connection over a cut link: %v", err)
	}
	set("")
	_ = conn.SetReadDeadline(time.Time{})
	if n, err := conn.Read(b); string(b[:n]) != "c" || err != nil {
		t.Errorf("%q, %v", b[:n], err)
	}
	for _, want := range []string{"a", "b"} {
		if _, err := other.Read(b[:1]); string(b[:1]) != want || err != nil {
			t.Errorf("%q, %v; want %s", b[:1], err, want)
		}
	}
}
