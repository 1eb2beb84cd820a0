package main

import (
	"context"
	"errors"
	"testing"

	"github.com/klamm/klamm/examples/internal/demo"
)

func TestASecondRunContinuesTheCounts(t *testing.T) {
	readUntil := demo.Test(t, func(ctx context.Context, env *demo.Env) error { return errors.Join(run(ctx, env), run(ctx, env)) })
	for _, want := range []string{
		"all 1\nriver 2\nrun 1\nruns 1\nsea 1\nstreams 1\nthe 3\nto 2\nрека 2\n",
		"all 2\nriver 4\nrun 2\nruns 2\nsea 2\nstreams 2\nthe 6\nto 4\nрека 4\n",
	} {
		if got := readUntil("река"); got != want {
			t.Errorf("got\n%swant\n%s", got, want)
		}
	}
}
