package app

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/foundation/backoff"
)

// Watchable adds --watch to a command, which repeats it until Ctrl-C. RunE must be set before.
func (a *App) Watchable(c *cobra.Command) {
	every := durationFlag(0)
	c.Flags().Var(&every, "watch", "refresh at this interval until Ctrl-C")
	c.Flags().Lookup("watch").NoOptDefVal = "2s"
	run := c.RunE
	c.RunE = func(c *cobra.Command, args []string) error {
		if every == 0 {
			return run(c, args)
		}
		ctx := c.Context()
		for first := true; ; first = false {
			switch {
			case IsTerminal(a.Out):
				a.ClearScreen()
			case !first:
				fmt.Fprintln(a.Out)
			}
			if err := run(c, args); err != nil {
				if ctx.Err() != nil {
					return nil
				}
				return err
			}
			if !client.Sleep(ctx, time.Duration(every)) {
				return nil
			}
		}
	}
}

// durationFlag is a flag that ParseDuration parses.
type durationFlag time.Duration

// String implements pflag.Value.
func (d *durationFlag) String() string {
	if *d == 0 {
		return ""
	}
	return time.Duration(*d).String()
}

// Set implements pflag.Value.
func (d *durationFlag) Set(s string) error {
	v, err := humanize.ParseDuration(s)
	if err == nil && v <= 0 {
		err = errors.New("must be greater than zero")
	}
	*d = durationFlag(v)
	return err
}

// Type implements pflag.Value.
func (d *durationFlag) Type() string { return "duration" }

// DurationFlag adds a flag to a command whose value ParseDuration parses.
func DurationFlag(c *cobra.Command, name string, def time.Duration, usage string) *time.Duration {
	d := durationFlag(def)
	c.Flags().Var(&d, name, usage)
	return (*time.Duration)(&d)
}

// durationOrZeroFlag is a durationFlag that also accepts 0, with or without a unit, and off.
type durationOrZeroFlag struct{ *durationFlag }

// Set implements pflag.Value.
func (d durationOrZeroFlag) Set(s string) error {
	if v, err := humanize.ParseDuration(s); s == "0" || s == "off" || err == nil && v == 0 {
		*d.durationFlag = 0
		return nil
	}
	return d.durationFlag.Set(s)
}

// DurationOrZeroFlag is DurationFlag for a flag whose value 0 has a meaning. That is also its default.
func DurationOrZeroFlag(c *cobra.Command, name, usage string) *time.Duration {
	d := new(durationFlag)
	c.Flags().Var(durationOrZeroFlag{d}, name, usage)
	return (*time.Duration)(d)
}

// WaitFlag adds --wait to a command that starts a change. See Wait.
func WaitFlag(c *cobra.Command) *bool {
	return c.Flags().Bool("wait", false, "wait until every broker has applied the change")
}

// Wait calls done until it returns true, at most for --timeout. what describes the state that a timeout reports: the
// change has not reached every broker, for example.
func (a *App) Wait(ctx context.Context, what string, done func(context.Context) (bool, error)) error {
	ctx, cancel := context.WithTimeout(ctx, a.Timeout())
	defer cancel()
	delays := backoff.New(20*time.Millisecond, time.Second)
	for {
		ok, err := done(ctx)
		if ok || err != nil {
			return err
		}
		if !delays.Wait(ctx) {
			return &failure.Error{Code: failure.CodeTimeout, What: fmt.Sprintf("%s after %s", what, humanize.Duration(a.Timeout())), Try: "a longer --timeout"}
		}
	}
}
