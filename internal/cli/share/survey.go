package share

import "fmt"

// countText formats a number that may be unknown.
func countText(n *int64) string {
	if n == nil {
		return "-"
	}
	return fmt.Sprint(*n)
}
