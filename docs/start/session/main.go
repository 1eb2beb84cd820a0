// Command session records the terminal session in the first guide. It runs the command lines in session.txt, and writes an
// asciinema recording and a picture. docs/start/session/record calls it.
package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
)

func main() {
	klamm := flag.String("klamm", "", "the klamm to record")
	again := flag.Bool("again", false, "replace the recording even if only times, ids and rates differ")
	flag.Parse()
	if *klamm == "" || flag.NArg() != 1 {
		fmt.Fprintln(os.Stderr, "usage: session -klamm FILE [-again] DIR")
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := run(ctx, *klamm, flag.Arg(0), *again); err != nil {
		fmt.Fprintln(os.Stderr, "session:", err)
		os.Exit(1)
	}
}

// run records the session.txt in dir to session.cast and session.svg in the same directory.
func run(ctx context.Context, klamm, dir string, again bool) error {
	script, err := os.ReadFile(filepath.Join(dir, "session.txt"))
	if err != nil {
		return err
	}
	steps, err := record(ctx, klamm, lines(script))
	if err != nil {
		return err
	}
	file := filepath.Join(dir, "session.cast")
	cast, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if again || !same(cast, steps) {
		cast = castOf(steps)
		if err := os.WriteFile(file, cast, 0o644); err != nil {
			return err
		}
	}
	picture, err := svg(cast)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, "session.svg"), picture, 0o644)
}

// same reports whether a recording shows the same steps, apart from times, ids and the like.
func same(cast []byte, steps []step) bool {
	old, err := stepsOf(cast)
	if err != nil || len(old) != len(steps) {
		return false
	}
	for i, s := range steps {
		if old[i].line != s.line || normal(old[i].text()) != normal(s.text()) {
			return false
		}
	}
	return true
}

// lines returns the command lines of a script.
func lines(script []byte) []string {
	return strings.Split(string(bytes.TrimSpace(script)), "\n")
}
