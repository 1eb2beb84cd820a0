package streams

import "time"

// Row is an entry of a store, as a query returns it.
type Row struct {
	// Key and Value have the types of the store. The key of a window store is the key without its window.
	Key   any `json:"key"`
	Value any `json:"value"`
	// Time is the time of the value.
	Time time.Time `json:"time"`
	// Start and End are the bounds of the window, or zero.
	Start time.Time `json:"start,omitzero"`
	End   time.Time `json:"end,omitzero"`
}
