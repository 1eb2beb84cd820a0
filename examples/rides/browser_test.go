package main

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	ws "github.com/coder/websocket"
	"github.com/coder/websocket/wsjson"
)

type object = map[string]any

// browser controls a tab of a headless Chromium through the DevTools protocol.
type browser struct {
	t       *testing.T
	ctx     context.Context
	conn    *ws.Conn
	session string
	calls   int
}

func startBrowser(t *testing.T, program string) *browser {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute) // guards against a hang
	t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, program, "--headless", "--disable-gpu", "--disable-quic", "--disable-dev-shm-usage", "--no-first-run",
		"--disable-background-networking", "--disable-component-update", "--disable-sync", "--window-size=1200,900",
		"--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", "--remote-debugging-port=0", "--user-data-dir="+t.TempDir())
	if os.Geteuid() == 0 {
		cmd.Args = append(cmd.Args, "--no-sandbox") // Chromium refuses to run as root without it.
	}
	// With a pipe that is not a file, Wait also waits for Chromium's child processes, which write to the temporary directory.
	stderr, writer := io.Pipe()
	cmd.Stderr, cmd.WaitDelay = writer, time.Minute
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() { writer.CloseWithError(cmd.Wait()) }()
	url, log := devToolsURL(stderr)
	ended := make(chan struct{})
	go func() {
		_, _ = io.Copy(io.Discard, stderr)
		close(ended)
	}()
	t.Cleanup(func() {
		cancel()
		<-ended
	})
	conn, _, err := ws.Dial(ctx, url, nil)
	if err != nil {
		t.Fatalf("%v; Chromium printed:\n%s", err, log)
	}
	t.Cleanup(func() { conn.CloseNow() })
	conn.SetReadLimit(-1)

	b := &browser{t: t, ctx: ctx, conn: conn}
	var tab struct{ TargetID, SessionID string }
	b.call("Target.createTarget", object{"url": "about:blank"}, &tab)
	b.call("Target.attachToTarget", object{"targetId": tab.TargetID, "flatten": true}, &tab)
	b.session = tab.SessionID
	b.call("Runtime.enable", nil, nil)
	return b
}

func devToolsURL(stderr io.Reader) (url, log string) {
	for lines := bufio.NewScanner(stderr); lines.Scan(); {
		if url, ok := strings.CutPrefix(lines.Text(), "DevTools listening on "); ok {
			return url, log
		}
		log += lines.Text() + "\n"
	}
	return "", log
}

// call sends a command, and decodes its result unless result is nil. An exception in the page's script fails the test.
func (b *browser) call(method string, params object, result any) {
	b.t.Helper()
	b.calls++
	command := struct {
		ID      int    `json:"id"`
		Session string `json:"sessionId,omitempty"`
		Method  string `json:"method"`
		Params  object `json:"params,omitempty"`
	}{b.calls, b.session, method, params}
	err := wsjson.Write(b.ctx, b.conn, command)
	for err == nil {
		reply := struct {
			ID            int
			Method        string
			Params, Error json.RawMessage
			Result        any
		}{Result: result}
		err = wsjson.Read(b.ctx, b.conn, &reply)
		if reply.Method == "Runtime.exceptionThrown" || reply.Error != nil {
			b.t.Fatalf("%s: %s%s", method, reply.Params, reply.Error)
		}
		if reply.ID == b.calls {
			break
		}
	}
	if err != nil {
		b.t.Fatalf("%s %v: %v", method, params, err)
	}
}

// await evaluates a JavaScript expression in the page until it is a string that is not empty, and returns that.
func (b *browser) await(expression string) string {
	b.t.Helper()
	for tick := time.Tick(50 * time.Millisecond); ; <-tick {
		var evaluated struct{ Result struct{ Value any } }
		b.call("Runtime.evaluate", object{"expression": expression}, &evaluated)
		if text, _ := evaluated.Result.Value.(string); text != "" {
			return text
		}
	}
}
