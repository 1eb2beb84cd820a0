package copying

// These topics are true only of one cluster at one time, so no kind of copy gets them.
const (
	// ReportsTopic is where services say how they and their jobs are doing.
	ReportsTopic = "_klamm_reports"
	// LossesTopic is where jobs say why they have stopped, and operators accept those losses.
	LossesTopic = "_klamm_losses"
)

// IsLocal reports whether a topic is one that no copy gets.
func IsLocal(topic string) bool { return topic == ReportsTopic || topic == LossesTopic }
