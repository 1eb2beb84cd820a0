package task

import "time"

// pacer repeats a step of a loop. Its interval begins when the step has ended, so that a slow step is not due again
// after the next poll.
type pacer struct {
	interval time.Duration
	ended    time.Time
}

func (p *pacer) isDue() bool { return time.Since(p.ended) >= p.interval }

func (p *pacer) run(step func() error) error {
	err := step()
	p.ended = time.Now()
	return err
}
