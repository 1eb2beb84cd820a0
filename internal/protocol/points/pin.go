package points

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// MaxNameLength limits the name of a point.
const MaxNameLength = 64

// namePattern begins with a letter, so that a name is neither the id of a point nor a time.
var namePattern = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9._-]*$`)

// CheckName returns an error unless a point may have a name.
func CheckName(name string) error {
	if len(name) > MaxNameLength || !namePattern.MatchString(name) || name == "now" {
		return fmt.Errorf("%q cannot name a point; begin with a letter, use at most %d letters, digits, '.', '_' and '-', "+
			"and avoid the word now", name, MaxNameLength)
	}
	return nil
}

// Pin gives a point a name, and keeps it beyond the retention. It is an empty object, whose key says all of it.
type Pin struct {
	Point ID `json:"point"`
	// Name may be empty.
	Name string `json:"name,omitempty"`
	// UntilMs is when it stops keeping the point, in ms since 1970, or 0 for never.
	UntilMs int64 `json:"until_ms,omitempty"`
}

// Keeps reports whether the pin keeps its point at a time.
func (p Pin) Keeps(now time.Time) bool { return p.UntilMs == 0 || now.UnixMilli() < p.UntilMs }

// Pins returns the prefix of the objects that each are a [Pin].
func (f Folder) Pins() string { return string(f) + "pins/" }

// PinKey returns the key of a pin.
func (f Folder) PinKey(p Pin) string {
	return fmt.Sprintf("%s%015d-v1-%d-%s.pin", f.Pins(), p.Point, p.UntilMs, p.Name)
}

// ParsePin reads the key of a pin, and reports false for any other key. A pin of a later format keeps its point for ever.
func (f Folder) ParsePin(key string) (Pin, bool) {
	object, inFolder := strings.CutPrefix(key, f.Pins())
	object, isPin := strings.CutSuffix(object, ".pin")
	pin := Pin{Point: Object(object).Point()}
	if !inFolder || !isPin || pin.Point <= 0 {
		return Pin{}, false
	}

	if parts := strings.SplitN(object, "-", 4); len(parts) == 4 && parts[1] == "v1" {
		until, err := strconv.ParseInt(parts[2], 10, 64)
		if err == nil && (parts[3] == "" || CheckName(parts[3]) == nil) {
			pin.UntilMs = until
			pin.Name = parts[3]
		}
	}
	return pin, true
}
