package connect

// Loss is something that a task cannot copy, or could only copy wrongly, such as changes that a database's log lacks. Pass it
// to [Env.Lose] before you write anything that it affects.
type Loss struct {
	// Position says where in the input the loss is, such as "public.orders at 0/16B3748". It identifies the loss, so a task
	// that starts again from its committed offsets must report the same one. An operator accepts the loss at this position only.
	Position string
	// Cause says what is lost and why. It is stored and shown to operators, so it must not quote a record or a secret.
	Cause string
	// Remedy says how to continue without the loss, if there is a way.
	Remedy string
}

// Error returns the cause, the position and the remedy.
func (l *Loss) Error() string {
	text := l.Cause + " (" + l.Position + ")"
	if l.Remedy != "" {
		text += "; " + l.Remedy
	}

	return text
}

// Lose returns nil if an operator has accepted the loss, and the task then continues past it. Otherwise the task must return
// the error. The worker stores the loss, and fails the task with a message that names the command that accepts it. Lose may
// wait for the cluster, so do not call it for each record. Any goroutine may call it.
func (e Env) Lose(loss Loss) error {
	if e.CheckLoss == nil {
		return &loss
	}

	return e.CheckLoss(loss)
}
