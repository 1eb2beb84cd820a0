package function

import (
	"errors"
	"math"
	"math/bits"
	"slices"

	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/types"
)

var errBadFraction = sqlstate.NumericValueOutOfRange.Errorf("the fraction must be from 0 to 1")

// picker returns the percentile of some values. at returns the one at a position in their order.
type picker func(count int, at func(int) any, fraction float64) (any, error)

func percentile(pick picker) func(*Call) (*Aggregator, error) {
	return func(c *Call) (*Aggregator, error) {
		if !c.given[1].Type.IsNumber() {
			return nil, errBadFraction
		}

		fraction := types.Float(c.given[1].Value)
		if !(fraction >= 0 && fraction <= 1) {
			return nil, errBadFraction
		}

		result := func(count int, at func(int) any) (any, error) { return pick(count, at, fraction) }
		a := ofSorted(c, func(sorted []any) (any, error) {
			return result(len(sorted), func(i int) any { return sorted[i] })
		})

		switch c.Args[0].Kind {
		case types.KindDouble:
			a.InPlace = ofRanks[float64](c, result)
		case types.KindBigInt:
			a.InPlace = ofRanks[int64](c, result)
		case types.KindInt:
			a.InPlace = ofRanks[int32](c, result)
		}
		return a, nil
	}
}

func nearestRank(count int, at func(int) any, fraction float64) (any, error) {
	return at(max(int(math.Ceil(fraction*float64(count)))-1, 0)), nil
}

func interpolated(count int, at func(int) any, fraction float64) (any, error) {
	index, share := math.Modf(fraction * float64(count-1))
	if share == 0 {
		return at(int(index)), nil
	}

	low, high := at(int(index)), at(int(index)+1)
	if low, isDouble := low.(float64); isDouble {
		return low + float64(share*(high.(float64)-low)), nil
	}

	negative, err1 := low.(types.Interval).Neg()
	distance, err2 := high.(types.Interval).Add(negative)
	part, err3 := distance.Scale(share, 1)
	between, err4 := part.Add(low.(types.Interval))
	return between, errors.Join(err1, err2, err3, err4)
}

type plainNumber interface{ int32 | int64 | float64 }

// plainBytes is the most memory that a plainNumber takes.
const plainBytes = 8

// sample is the state of a percentile in place.
type sample[T plainNumber] struct {
	numbers []T
	nans    int // which come after all numbers
}

// Size implements types.Sizer.
func (s *sample[T]) Size() int { return 32 + plainBytes*cap(s.numbers) }

// ofRanks returns an aggregate that keeps plain numbers, and finds those at a few positions without sorting all.
func ofRanks[T plainNumber](c *Call, result func(count int, at func(int) any) (any, error)) *Aggregator {
	add := func(s *sample[T], args []any) {
		if v := args[0].(T); math.IsNaN(float64(v)) {
			s.nans++
		} else {
			s.numbers = append(s.numbers, v)
		}
	}
	merge := func(a, b *sample[T]) {
		a.numbers = append(a.numbers, b.numbers...)
		a.nans += b.nans
	}

	a := inPlace(add, merge, nil)
	a.Grows, a.Commutative = true, true
	a.Keeps = func(args []any) int { return min(sizeUnlessNull(args), plainBytes) }

	isDescending := c.isDescending()
	return a.finishing(func(state any) (any, error) {
		s := state.(*sample[T])
		count := len(s.numbers) + s.nans

		return result(count, func(i int) any {
			if isDescending {
				i = count - 1 - i
			}
			if i >= len(s.numbers) {
				return math.NaN()
			}
			return selectNth(s.numbers, i)
		})
	})
}

// selectNth reorders some numbers, and returns the one that a sort would put at a position. It is Hoare's quickselect.
func selectNth[T plainNumber](numbers []T, n int) T {
	const few = 16

	// Pivots that keep being bad leave the rest to the sort, so that no input takes quadratic time.
	for tries := 2 * bits.Len(uint(len(numbers))); len(numbers) > few && tries > 0; tries-- {
		a, b, c := numbers[len(numbers)/4], numbers[len(numbers)/2], numbers[len(numbers)/4*3]
		pivot := max(min(a, b), min(max(a, b), c))

		low, high := 0, len(numbers)-1
		for low <= high {
			for numbers[low] < pivot {
				low++
			}
			for numbers[high] > pivot {
				high--
			}
			if low <= high {
				numbers[low], numbers[high] = numbers[high], numbers[low]
				low++
				high--
			}
		}

		switch {
		case n <= high:
			numbers = numbers[:high+1]
		case n >= low:
			numbers, n = numbers[low:], n-low
		default:
			return numbers[n]
		}
	}

	slices.Sort(numbers)
	return numbers[n]
}
