package saturation

// DamagedLog is a place in a replica whose records cannot be read.
type DamagedLog struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	// Dir is the log directory of the replica.
	Dir string `json:"dir,omitempty"`
	// From is the first damaged offset, and To the one after the last. To is 0 if the broker does not say.
	From int64 `json:"from"`
	To   int64 `json:"to,omitempty"`
	// RefusesWrites says that the records may have been acknowledged shortly before a crash.
	RefusesWrites bool `json:"refuses_writes"`
	// Problem says why the latest repair has failed. It is empty during the first.
	Problem string `json:"problem,omitempty"`
	// Lost says that no other replica has the records intact, and neither has the store.
	Lost bool `json:"lost,omitempty"`
}

// Scrub describes the checks for damage in a log directory.
type Scrub struct {
	Dir string `json:"dir"`
	// Complete says that a pass has read all segments. AgeSeconds is how long ago the latest such pass began, or else for how
	// long there has been none.
	Complete   bool    `json:"complete"`
	AgeSeconds float64 `json:"age_seconds"`
	// Running says that a pass is under way. It has read DoneBytes of about TotalBytes.
	Running    bool  `json:"running"`
	DoneBytes  int64 `json:"done_bytes"`
	TotalBytes int64 `json:"total_bytes"`
	// Repairs is how many segments were repaired in the last seven days.
	Repairs int `json:"repairs"`
}
