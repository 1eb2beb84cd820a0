package mapping

// cacheSize is how many schemas a converter remembers.
const cacheSize = 1000

// Cache remembers up to cacheSize results, and starts over when it is full.
type Cache[K comparable, V any] map[K]V

// Get returns the result for a key, and computes it if the cache lacks it. An error is not remembered.
func (c Cache[K, V]) Get(key K, compute func() (V, error)) (V, error) {
	if v, ok := c[key]; ok {
		return v, nil
	}
	v, err := compute()
	if err == nil {
		if len(c) >= cacheSize {
			clear(c)
		}
		c[key] = v
	}
	return v, err
}
