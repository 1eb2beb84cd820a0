package metadata

import "math"

// MemoryFeature is the name by which nodes say in their registration how much memory they may use. The highest level is the
// amount, so controllers of every release store it. It is never finalized.
const MemoryFeature = "klamm.memory"

// memoryUnit is how many bytes a level of MemoryFeature stands for. The highest level is just under 256 GiB.
const memoryUnit = 8 << 20

// MemoryLevel returns the level of MemoryFeature for an amount of memory. It is 0 only for an unknown amount of 0.
func MemoryLevel(bytes int64) int16 {
	if bytes <= 0 {
		return 0
	}
	return int16(min(max(1, bytes/memoryUnit), math.MaxInt16))
}

// Memory returns how many bytes of memory a node may use, or 0 if it has not said so. The node may be a broker, a controller
// or both.
func (i *Image) Memory(node int32) int64 {
	if b := i.Broker(node); b != nil {
		for _, f := range b.Features {
			if f.Name == MemoryFeature {
				return int64(f.Max) * memoryUnit
			}
		}
		return 0
	}

	if c := i.Controller(node); c != nil {
		for _, f := range c.Features {
			if f.Name == MemoryFeature {
				return int64(f.MaxSupportedVersion) * memoryUnit
			}
		}
	}
	return 0
}
