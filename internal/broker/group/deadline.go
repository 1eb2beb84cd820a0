package group

import "github.com/klamm/klamm/internal/broker/machine"

// deadline is a point in time at which the machine does something, Of.
type deadline = machine.Deadline[func(*run)]
