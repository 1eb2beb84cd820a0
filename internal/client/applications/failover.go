package applications

import (
	"context"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/kafka/mirrored"
	"github.com/klamm/klamm/internal/protocol/taskmeta"
)

// AcceptFailover lets an application that is stopped continue although a failover has left its state ahead of its offsets. It
// reports false if no offset comes from another cluster.
//
// Each offset names the ids of the changelogs that it was committed with. This puts the ids of the copies in their place, so
// the offsets look as if an operator had put older ones back. The next failover brings foreign ids again, and is noticed again.
func AcceptFailover(ctx context.Context, cl *client.Client, a Application) (changed bool, err error) {
	if len(a.Members) > 0 {
		return false, a.Busy("changed")
	}

	renamed, err := localEntryNames(ctx, cl, a)
	if err != nil {
		return false, failure.Wrap(err, "could not describe the changelogs of %s", a.Group)
	}

	committed, err := cl.Admin.FetchOffsets(ctx, a.Group)
	if err == nil {
		err = committed.Error()
	}
	if err != nil {
		return false, failure.Wrap(err, "could not read the offsets of group %s", a.Group)
	}

	var accepted kadm.Offsets
	committed.Offsets().Each(func(o kadm.Offset) {
		if metadata, found := renameEntries(o.Metadata, renamed); found {
			o.Metadata = metadata
			accepted.Add(o)
		}
	})
	if len(accepted) == 0 {
		return false, nil
	}

	if err := cl.Admin.CommitAllOffsets(ctx, a.Group, accepted); err != nil {
		return false, failure.Wrap(err, "could not commit the offsets of group %s", a.Group)
	}
	return true, nil
}

// localEntryNames maps the names that the entries of an application's changelogs had in other clusters to their names here.
func localEntryNames(ctx context.Context, cl *client.Client, a Application) (map[string]string, error) {
	var changelogs []string
	for _, t := range a.InternalTopics {
		if t.Kind == "changelog" {
			changelogs = append(changelogs, t.Topic)
		}
	}

	copies, err := mirrored.Describe(ctx, cl, changelogs...)
	if err != nil || len(copies) == 0 {
		return nil, err
	}
	if err := copies.Err(); err != nil { // a commit would make the mirror stop copying the group's offsets
		return nil, err
	}

	details, err := cl.Admin.ListTopics(ctx, changelogs...)
	if err == nil {
		err = details.Error()
	}
	if err != nil {
		return nil, err
	}

	names := map[string]string{}
	for _, t := range copies {
		prefix := taskmeta.WrittenPrefix(t.Name)
		for _, id := range t.SourceIDs {
			names[prefix+taskmeta.ShortID(id)] = prefix + taskmeta.ShortID(details[t.Name].ID)
		}
	}
	return names, nil
}

// renameEntries returns the metadata of an offset with new names, and whether it had any of the old ones.
func renameEntries(metadata string, names map[string]string) (renamed string, found bool) {
	m, _ := taskmeta.Parse(metadata)
	for i, e := range m.Entries {
		if name, ok := names[e.Name]; ok {
			m.Entries[i].Name = name
			found = true
		}
	}

	return m.Encode(), found
}
