package launcher

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"runtime/pprof"
	"strings"
	"syscall"
	"time"
)

// Retry calls f until it succeeds, and returns its last error after some minutes.
func Retry(ctx context.Context, f func() error) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for {
		err := f()
		if err == nil {
			return nil
		}
		select {
		case <-time.After(pollInterval):
		case <-ctx.Done():
			return err
		}
	}
}

// Main runs the program of a suite with a temporary directory, which stays after a failure.
func Main(name string, run func(ctx context.Context, dir string) error) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	dir, err := os.MkdirTemp("", "klamm-"+name+"-")
	if err == nil {
		err = run(saveStacksAtEnd(ctx, filepath.Join(dir, "goroutines.txt")), dir)
	}
	if err != nil {
		fmt.Printf("FAIL %s: %s; the logs are in %s\n", name, strings.ReplaceAll(err.Error(), "\n", " | "), dir)
		os.Exit(1)
	}
	_ = os.RemoveAll(dir)
}

// saveStacksAtEnd writes the stacks of all goroutines to a file when parent ends, which is how the runner stops a suite that
// hangs. The returned context ends only afterwards, because a goroutine that waits for it would no longer be where it hung.
func saveStacksAtEnd(parent context.Context, path string) context.Context {
	ctx, cancel := context.WithCancelCause(context.Background())

	context.AfterFunc(parent, func() {
		defer cancel(context.Cause(parent))

		var stacks bytes.Buffer
		_ = pprof.Lookup("goroutine").WriteTo(&stacks, 2) // a buffer does not fail
		_ = os.WriteFile(path, stacks.Bytes(), 0o600)     // the directory is gone if the suite has passed
	})

	return ctx
}
