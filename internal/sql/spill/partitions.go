package spill

import (
	"hash/maphash"

	"github.com/klamm/klamm/internal/sql/types"
)

const partitionCount = 16

// Partitions divide rows between runs by the hashes of their keys. Each run keeps the order of its rows.
type Partitions struct {
	seed maphash.Seed
	// Runs can be read after Finish.
	Runs [partitionCount]*Run
}

// NewPartitions returns partitions with a hash function of their own, so that they can divide another's run further.
// The caller must close them.
func (s *Space) NewPartitions() *Partitions {
	p := &Partitions{seed: maphash.MakeSeed()}
	for i := range p.Runs {
		p.Runs[i] = s.NewRun()
	}
	return p
}

// Twin returns empty partitions that divide keys in the same way.
func (p *Partitions) Twin() *Partitions {
	twin := p.Runs[0].space.NewPartitions()
	twin.seed = p.seed
	return twin
}

// Add appends a row to the run of a key.
func (p *Partitions) Add(key []byte, row types.Row) error {
	return p.Runs[maphash.Bytes(p.seed, key)%partitionCount].Add(row)
}

// Finish ends the writing.
func (p *Partitions) Finish() error {
	for _, run := range p.Runs {
		if err := run.Finish(); err != nil {
			return err
		}
	}
	return nil
}

// Consume ends the writing, passes each run with rows to each, and closes it. p may be nil.
func (p *Partitions) Consume(each func(*Run) error) error {
	if p == nil {
		return nil
	}
	if err := p.Finish(); err != nil {
		return err
	}

	for _, run := range p.Runs {
		if run.Len() == 0 {
			continue
		}
		if err := each(run); err != nil {
			return err
		}
		run.Close()
	}
	return nil
}

// Close closes all runs. p may be nil.
func (p *Partitions) Close() {
	if p == nil {
		return
	}
	for _, run := range p.Runs {
		run.Close()
	}
}
