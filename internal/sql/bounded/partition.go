package bounded

import (
	"fmt"

	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/spill"
	"github.com/klamm/klamm/internal/sql/types"
)

// partition has the rows of one partition in order.
type partition struct {
	*over
	memory spill.Holder
	rows   spill.List[any]
	// groups has the first row of each group of peers, and in flush also the number of rows.
	groups  []int
	folders []folder // for each call
}

func (p *partition) add(row types.Row, b boundary) error {
	const groupBytes = 16 // in a slice that grows

	bytes := types.RowSize(row)
	if b != samePeers {
		p.groups = append(p.groups, p.rows.Len())
		bytes += groupBytes
	}

	p.rows.Add(row...)
	if err := p.memory.Add(bytes); err != nil {
		return fmt.Errorf("each partition of a window function must fit in memory: %w", err)
	}
	return nil
}

// flush gives the results, and empties the partition.
func (p *partition) flush(next Consumer) (err error) {
	p.groups = append(p.groups, p.rows.Len())

	folders := p.folders
	for i := range folders {
		folders[i] = folder{partition: p, call: &p.calls[i].aggregate}
	}

	var at position
	for ; at.row < p.rows.Len(); at.row++ {
		if at.row == p.groups[at.group+1] {
			at.group++
			at.firstPeer = at.row
		}

		p.pass(p.rows.At(at.row))
		for i := range p.calls {
			if p.out[p.width+i], err = p.value(&p.calls[i], &folders[i], at); err != nil {
				return err
			}
		}
		if err := p.emit(next, p.out); err != nil {
			return err
		}
	}

	p.rows.Reset()
	p.groups = p.groups[:0]
	p.memory.Release()
	return nil
}

func (p *partition) value(call *windowCall, f *folder, at position) (any, error) {
	args := p.rows.At(at.row)[call.first:call.end]

	switch call.function {
	case "":
		return f.result(p.frame(call, at))
	case plan.RowNumber, plan.Rank, plan.DenseRank:
		return p.ranks.Box(at.rank(call.function)), nil
	case plan.PercentRank:
		return float64(at.firstPeer) / float64(max(p.rows.Len()-1, 1)), nil
	case plan.CumeDist:
		return float64(p.groups[at.group+1]) / float64(p.rows.Len()), nil
	case plan.Ntile:
		return ntile(args[0], at.row, p.rows.Len())
	case plan.Lag, plan.Lead:
		return p.shifted(call, args, at.row), nil
	case plan.FirstValue:
		return p.nth(call, p.frame(call, at), 0), nil
	case plan.LastValue:
		frame := p.frame(call, at)
		return p.nth(call, frame, int64(frame.rows()-1)), nil
	case plan.NthValue:
		n, ok := types.Int(args[1])
		if ok && n < 1 {
			return nil, errNotPositive("nth_value")
		}
		return p.nth(call, p.frame(call, at), n-1), nil
	}
	return nil, fmt.Errorf("the window function %s is unknown", call.function)
}

func errNotPositive(function string) error {
	return fmt.Errorf("argument of %s must be greater than zero", function)
}

// ntile divides rows into buckets whose sizes differ by at most one. The larger ones come first.
func ntile(buckets any, row, rows int) (any, error) {
	n, ok := types.Int(buckets)
	if !ok {
		return nil, nil
	}
	if n < 1 {
		return nil, errNotPositive("ntile")
	}

	count := int(min(n, int64(rows)))
	size, larger := rows/count, rows%count
	if row < larger*(size+1) {
		return int32(row/(size+1) + 1), nil
	}
	return int32((row-larger)/size + 1), nil
}

// shifted returns the result of LAG or LEAD.
func (p *partition) shifted(call *windowCall, args types.Row, row int) any {
	distance := int64(1)
	if len(args) > 1 {
		var ok bool
		if distance, ok = types.Int(args[1]); !ok {
			return nil
		}
	}

	rows := int64(p.rows.Len())
	distance = min(max(distance, -rows), rows)
	if call.function == plan.Lag {
		distance = -distance
	}

	if other := int64(row) + distance; other >= 0 && other < rows {
		return p.rows.At(int(other))[call.first]
	}
	if len(args) > 2 {
		return args[2]
	}
	return nil
}

// nth returns the first argument for a row of a frame, counted from 0. It is NULL if there is no such row.
func (p *partition) nth(call *windowCall, f frame, n int64) any {
	for _, s := range f {
		if n >= 0 && n < int64(s.rows()) {
			return p.rows.At(s.start + int(n))[call.first]
		}
		n -= int64(s.rows())
	}
	return nil
}
