package console

import (
	"slices"

	"github.com/klamm/klamm/internal/client/backups"
	"github.com/klamm/klamm/internal/client/health"
)

func backupRoutes() []route { return []route{{"GET /backups", reads, describeBackups}} }

// backupsPage has the points from the newest on.
type backupsPage struct {
	partialList
	Check health.Result `json:"check"`
	// Off says why the cluster takes no points, or is empty.
	Off string `json:"off"`
	// AgeSeconds is the age of the newest complete point, or nil.
	AgeSeconds       *float64 `json:"age_seconds"`
	IntervalSeconds  float64  `json:"interval_seconds"`
	RetentionSeconds float64  `json:"retention_seconds"`
	// Listed says that the store has answered. Otherwise it is unknown which points there are.
	Listed bool `json:"listed"`
	// LeftOutCount is how many topics' records the newest point lacks on purpose, or nil if no point is known. LeftOut names
	// them if the store has answered.
	LeftOutCount *int     `json:"left_out_count"`
	LeftOut      []string `json:"left_out"`
}

func describeBackups(q *request) (any, error) {
	status, err := backups.Status(q.ctx, q.client)
	if err != nil {
		return nil, err
	}

	now := q.client.Now()
	page := backupsPage{
		Check:            health.JudgeBackups(status, now),
		Off:              status.Off,
		IntervalSeconds:  float64(status.IntervalMs) / 1000,
		RetentionSeconds: float64(status.RetentionMs) / 1000,
		LeftOut:          []string{},
	}
	if status.Newest != nil {
		page.AgeSeconds = new(max(0, now.Sub(status.Newest.TakenAt).Seconds()))
		page.LeftOutCount = &status.Newest.LeftOut
	}

	// The page matters most while the store fails, so it shows the check without the list.
	var notes []string
	listing, err := backups.List(q.ctx, q.client, "")
	page.Listed = err == nil
	if err != nil {
		notes = append(notes, err.Error())
		listing = new(backups.Listing)
	}
	if f := listing.Unreadable(); f != nil {
		notes = append(notes, f.Error())
	}

	if newest := listing.Newest(); newest != nil {
		page.LeftOutCount = new(newest.LeftOut)
		for _, t := range newest.LeftOutTopics {
			page.LeftOut = append(page.LeftOut, t.Name)
		}
		newest.LeftOutTopics = nil // their groups were not asked for
	}

	slices.Reverse(listing.Points)
	rows, err := paginate(q, listing.Points)
	page.partialList = partialList{list{rows, len(listing.Points)}, notes}
	return page, err
}
