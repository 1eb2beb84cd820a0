package database

// Stall is one cause of stalls in a task's status. Only one goroutine may use it.
type Stall struct {
	// Show is the task's connect.Env.Stall.
	Show func(reason string) (end func())

	reason string
	end    func()
}

// Set replaces the reason. An empty one ends the stall.
func (s *Stall) Set(reason string) {
	if reason == s.reason {
		return
	}

	// The old reason ends last, so that the task never looks healthy in between.
	if s.reason != "" {
		defer s.end()
	}

	s.reason = reason
	if reason != "" {
		s.end = s.Show(reason)
	}
}
