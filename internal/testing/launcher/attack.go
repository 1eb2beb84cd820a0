//go:build unix

package launcher

import (
	"errors"
	"math/rand/v2"
	"syscall"
)

// Attack kills and then pauses a random process of each group that is not empty. Each fault lasts until during returns, and the
// next one waits for after.
func Attack(rng *rand.Rand, during, after func() error, groups ...[]*Process) error {
	for _, victims := range groups {
		for _, fault := range []func(*Process, func() error) error{(*Process).whileKilled, (*Process).whilePaused} {
			if len(victims) == 0 {
				continue
			}
			if err := fault(victims[rng.IntN(len(victims))], during); err != nil {
				return err
			}
			if err := after(); err != nil {
				return err
			}
		}
	}
	return nil
}

func (p *Process) whileKilled(f func() error) error {
	p.Kill()
	return errors.Join(f(), p.Start())
}

func (p *Process) whilePaused(f func() error) error {
	if err := p.Signal(syscall.SIGSTOP); err != nil {
		return err
	}
	return errors.Join(f(), p.Signal(syscall.SIGCONT))
}
