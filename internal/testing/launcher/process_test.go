//go:build unix

package launcher

import (
	"path/filepath"
	"strings"
	"testing"
)

func TestARestartedProcessIsJudgedByItsOwnOutputAndExit(t *testing.T) {
	p := &Process{
		Args: []string{"sh", "-c", `echo "$LINE"; exec sleep 600`},
		Env:  []string{"LINE=" + ReadyEvent},
		Log:  filepath.Join(t.TempDir(), "log"),
	}
	defer p.Kill()

	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	if err := p.Await(t.Context(), p.Ready); err != nil || !p.Running() {
		t.Fatalf("after Start: running is %t, with the error %v", p.Running(), err)
	}

	p.Stop()
	if err := p.Exited(); err != nil || p.Running() {
		t.Fatalf("after Stop: running is %t, with the error %v", p.Running(), err)
	}

	p.Args[2] = "echo failed; exit 3"
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	if err := p.Await(t.Context(), p.Ready); err == nil || !strings.Contains(err.Error(), "exit status 3") || p.Running() {
		t.Fatalf("after its exit: running is %t, with the error %v", p.Running(), err)
	}
}
