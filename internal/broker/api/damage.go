package api

import (
	"encoding/binary"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/saturation"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// maxDamagedPlaces is how many places of one replica a response names.
const maxDamagedPlaces = 10

// damagedLogs returns the places in this broker's replicas whose records are known to be unreadable.
func (api *clusterAPIs) damagedLogs() (places []saturation.DamagedLog) {
	dirs := map[wire.UUID]string{}
	for _, dir := range api.dirs {
		dirs[dir.Meta().DirectoryID] = dir.Path()
	}

	for _, p := range api.replicas.All() {
		l, most := p.Log(), len(places)+maxDamagedPlaces
		for _, d := range l.Damage() {
			// Damaged bytes between two batches, or before the log's start, cost no record.
			if d.From == d.To || d.To <= l.Bounds().Start || len(places) == most {
				continue
			}

			place := saturation.DamagedLog{
				Topic:         p.Topic(),
				Partition:     p.Index(),
				Dir:           dirs[p.Directory()],
				From:          d.From,
				To:            d.To,
				RefusesWrites: l.Refusal() != nil,
			}
			if failure := p.Unrepaired(d); failure.Err != nil {
				place.Problem, place.Lost = failure.Err.Error(), failure.Lost()
			}
			places = append(places, place)
		}
	}
	return places
}

// scrubs describes the checks for damage in the log directories that work.
func (api *clusterAPIs) scrubs() (scrubs []saturation.Scrub) {
	for _, dir := range api.dirs {
		if dir.Err() != nil {
			continue
		}

		status := dir.Scrubber().Status()
		scrubs = append(scrubs, saturation.Scrub{
			Dir:        dir.Path(),
			Complete:   status.Complete,
			AgeSeconds: status.Age.Seconds(),
			Running:    status.Running,
			DoneBytes:  status.Done,
			TotalBytes: status.Total,
			Repairs:    status.Repairs,
		})
	}
	return scrubs
}

// startScrubs has all log directories checked now, if the caller may ask for that. It returns the tagged field of the response.
func (api *clusterAPIs) startScrubs(allowed bool) *wire.Tags {
	result := code.ClusterAuthorizationFailed
	if allowed {
		result = code.None
		for _, dir := range api.dirs {
			dir.Scrubber().Start()
		}
	}

	return wire.OneTag(tagged.Scrubs, binary.BigEndian.AppendUint16(nil, uint16(result)))
}
