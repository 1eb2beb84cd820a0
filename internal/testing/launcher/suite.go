package launcher

import (
	"context"
	"fmt"
	"os"
	"os/signal"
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
		err = run(ctx, dir)
	}
	if err != nil {
		fmt.Printf("FAIL %s: %s; the logs are in %s\n", name, strings.ReplaceAll(err.Error(), "\n", " | "), dir)
		os.Exit(1)
	}
	_ = os.RemoveAll(dir)
}
